# The settings that the scripts share. They source this file from the repository's root.
# shellcheck shell=bash disable=SC2034

# All clones share the downloaded tools. testenv.ToolPath finds the same directory.
tools=${RESIDE_TOOLS:-$HOME/.cache/reside-tools}
mkdir -p "$tools"

processors=$(getconf _NPROCESSORS_ONLN)

# set_go_flags configures the go command for tests. A test that runs the go command must pass GOFLAGS on, or it
# compiles everything again.
set_go_flags() {
	# Without directories in its keys, the build cache serves all clones. Test results must not come from it, because
	# they also depend on servers and on timing.
	export GOFLAGS="-trimpath -buildvcs=false -count=1"
	# Debug information takes a tenth of the compiler's time, and .ci/run runs go vet separately.
	GOFLAGS+=" -gcflags=all=-dwarf=false -vet=off"
	# The compiler, the linker and vet use less CPU time with fewer garbage collections and threads. -toolexec hides
	# these settings from the tests, and does not change the keys of the build cache.
	GOFLAGS+=" '-toolexec=env GOGC=400 GOMAXPROCS=$(((processors + 1) / 2))'"
}

# lock NAME waits until no other script holds the named lock, and holds it until the calling shell or subshell exits.
# It does nothing on a system without flock, such as macOS.
lock() {
	command -v flock >/dev/null || return 0
	exec 8>"$tools/$1.lock"
	flock 8
}

# How tests are built and run. .ci/run and .ci/stress source this file from the repository's root.
# shellcheck shell=bash disable=SC2034

. .ci/env.sh
set_go_flags
unset GOWORK
export CI=true # tests that need a real server fail without one, instead of being skipped
module=github.com/residedb/reside

# need_servers installs the servers and clients that tests compare with, and a file system that renumbers inodes.
need_servers() {
	[ -z "${have_servers:-}" ] || return 0
	have_servers=1
	if ! command -v redis-server >/dev/null || ! command -v redis-sentinel >/dev/null || ! command -v prometheus-redis-exporter >/dev/null ||
		! command -v jq >/dev/null || ! command -v python3 >/dev/null; then
		DEBIAN_FRONTEND=noninteractive apt-get update -q
		DEBIAN_FRONTEND=noninteractive apt-get install -qy redis-server redis-tools redis-sentinel prometheus-redis-exporter jq python3
	fi
	if ! command -v mount.exfat-fuse >/dev/null || ! command -v mkfs.exfat >/dev/null; then
		{ apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -qy exfat-fuse exfatprogs; } ||
			echo "exFAT cannot be installed: the test that needs it is skipped."
	fi
	redis-server --version
	.ci/servers || echo "Servers of other versions cannot be fetched: the tests that need them are skipped."
	.ci/node
	.ci/python || echo "redis-py cannot be installed: the tests run without it."
}

# packages_except prints the packages of all modules whose path, without the root's, does not match any pattern.
packages_except() {
	local IFS='|'
	go list work | grep -Ev "^$module/($*)(/|\$)"
}

# changed_packages prints the packages whose files differ from those of main, committed or not. A file belongs to
# the nearest package above it, and a change of the requirements affects all packages.
changed_packages() {
	local base all file
	base=$(git merge-base HEAD origin/main 2>/dev/null || git merge-base HEAD main 2>/dev/null || echo HEAD)
	all=$(go list -e work)
	{ git diff --name-only --no-renames "$base" && git ls-files -o --exclude-standard; } | while read -r file; do
		case ${file##*/} in go.mod | go.sum | go.work) echo "$all" ;; esac
		while [[ $file == */* ]]; do
			file=${file%/*}
			if grep -xF "$module/$file" <<<"$all"; then break; fi
		done
	done | sort -u
}

# affected_packages prints the packages that are changed, or that depend on a changed one in their code or their tests.
# It always includes the lint tests, which read all files.
affected_packages() {
	local changed
	changed=$(changed_packages && echo "$module/internal/test/lint")
	go list -e -test -f '{{if not .ForTest}}{{.ImportPath}} {{join .Deps " "}}{{end}}' work |
		grep -E "(^| )(${changed//$'\n'/|})( |\$)" | sed -E 's/(\.test)? .*//' | sort -u
}

# The tests of these read source, measure, or run programs that they build themselves. Another build shows nothing new.
build_independent=(internal/test/{footprint,lint} internal/bench store/cmd/reside examples/{server,cluster})

# concurrent_packages prints the packages whose tests can run goroutines: those that start one in any file, and those
# whose tests depend on the engine. It omits packages that only drive others from outside, which the part race tests.
concurrent_packages() {
	local outside=(
		internal/test/{commands,compat,exchange,interop,oracle,traffic} internal/persist/{backup/simulation,durable/crash}
		persist/persisttest examples
	)
	local sequential=(internal/lua store/cluster/internal/node) # an interpreter and a deterministic simulation
	{
		git grep -lE --untracked '(^|[{;])[[:space:]]*go [[:alpha:](]|\.(Go|AfterFunc|Parallel)\(' -- '*.go' | sed "s|^|$module/|; s|/[^/]*\$||"
		go list -test -f '{{.ImportPath}} {{join .Deps " "}}' work | sed -n "\| $module/internal/engine |s|\.test .*||p"
	} | sort -u | grep -xFf <(packages_except "${build_independent[@]}" "${outside[@]}" "${sequential[@]}")
}

# -race also checks each conversion of an unsafe.Pointer, of which the engine has many. Only -full pays for that.
race_gcflags=-dwarf=false
[ "${RESIDE_LONG:-}" = 1 ] || race_gcflags+=" -d=checkptr=0"

# Compiling takes much of the time, so the largest packages are not optimized. No process sleeps at its end.
race_flags=(-race "-gcflags=all=$race_gcflags" -gcflags={github.com/redis/...,$module/types}"=-N -l $race_gcflags")
export GORACE=atexit_sleep_ms=0
# By default, the detector maps new shadow memory for each large allocation, and then takes a fault on every page of it.
GORACE+=" clear_shadow_mmap_threshold=$((16 << 20))"

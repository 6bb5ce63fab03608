# Shared by .ci/servers and .ci/platforms, which set the variable "to" and source it from the repository's root.
# shellcheck shell=bash disable=SC2154

# fetch RELEASE PACKAGE... downloads packages of a Debian release and unpacks them in $to/RELEASE.
fetch() {
	local release=$1
	shift
	local apt=$to/$release/apt
	mkdir -p "$apt/lists/partial" "$apt/cache/archives/partial" "$apt/debs"
	echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian $release main" >"$apt/sources.list"
	local options=(-q -o "Dir::Etc::SourceList=$apt/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$apt/lists"
		-o Dir::State::Status=/dev/null -o "Dir::Cache=$apt/cache" -o APT::Sandbox::User=root
		-o Acquire::Languages=none -o Acquire::IndexTargets::deb::DEP-11::DefaultEnabled=false)
	apt-get "${options[@]}" update
	(cd "$apt/debs" && apt-get "${options[@]}" download "$@")
	for deb in "$apt"/debs/*.deb; do
		dpkg-deb -x "$deb" "$to/$release"
	done
	rm -r "$apt"
}

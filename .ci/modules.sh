# Shared by .ci/run, .ci/pin, .ci/install and .ci/promises, which source it from the repository's root.
# shellcheck shell=bash

module=github.com/residedb/reside
dependents=(store/{remote,metrics,miniredis} persist/s3) # the modules that users import and that require only the root
nested=("${dependents[@]}" store/cluster)                # all modules that users import, except the root
modcache=$(go env GOMODCACHE)

# source_files prints the existing files that git does not ignore. Arguments select files, as for git ls-files.
source_files() {
	local file
	git -c core.quotePath=false ls-files -co --exclude-standard "$@" | while read -r file; do
		if [ -f "$file" ]; then echo "$file"; fi
	done
}

# newest_release prints the commit or the tag in the changelog's first heading that names a version.
newest_release() { sed -nE '/^## v/ { s/^## (v.*-[0-9]{14}-)?//p; q; }' CHANGELOG.md; }

# serve_head DIR makes the go command fetch Reside's modules from a new git repository in DIR, as it would fetch
# them from their URL. The repository has the history of HEAD on main, and the tags in that history, from which the go
# command derives pseudo-versions. Other modules come as usual.
serve_head() {
	local tags
	tags=$(git for-each-ref --merged HEAD --format='%(refname)' refs/tags)
	git init -q --bare -b main "$1"
	# shellcheck disable=SC2086 # one argument for each tag
	git push -q --no-verify --no-follow-tags "$1" HEAD:refs/heads/main $tags
	export GOWORK=off GONOPROXY=$module GONOSUMDB=$module GIT_ALLOW_PROTOCOL=file
	export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0="url.file://$1.insteadOf" GIT_CONFIG_VALUE_0="https://$module"
	# The build cache has an index of each version's files, but an unpublished tag may name other files next time.
	export GODEBUG=goindex=0
	uncache
}

# served_version MODULE QUERY prints the version of a served module for a query such as main or latest.
served_version() { go -C / list -m -f '{{.Version}}' "$1@$2"; }

# pin_of DIR MODULE prints the version of MODULE that the module in DIR requires at HEAD.
pin_of() { git show "HEAD:$1/go.mod" | sed -nE "s|^(require)?[[:space:]]$2 (v[^ ]+).*|\2|p"; }

# sorts_below A B reports whether version A is lower than B. To sort -V, a tilde marks a pre-release.
sorts_below() { ! printf '%s\n' "$2" "$1" | sed 's/-/~/' | sort -C -V; }

# uncache removes Reside's modules, and no others, from the module cache, so that the go command has to fetch
# them again. The scripts share that cache because the build cache depends on the paths in it.
uncache() {
	local dirs=("$modcache/$module" "$modcache/$module"@* "$modcache/cache/download/$module") info dir
	for info in "$modcache"/cache/vcs/*.info; do
		if grep -qs ":https://$module\$" "$info"; then dirs+=("${info%.info}" "$info"); fi
	done
	for dir in "${dirs[@]}"; do
		if [ -e "$dir" ]; then chmod -R u+w "$dir" && rm -rf "$dir"; fi
	done
}

# Shared by .ci/pin and .ci/install, which source it from the repository's root.
# shellcheck shell=bash

module=github.com/residedb/reside
dependents=(store/remote store/metrics store/miniredis) # the modules that users import and that require only the root
modcache=$(go env GOMODCACHE)

# serve_head DIR makes the go command fetch Reside's modules from a new git repository in DIR, as it would fetch
# them from their URL. The repository has the history of HEAD on main, and no tags. Other modules come as usual.
serve_head() {
	git init -q --bare -b main "$1"
	git push -q --no-verify --no-follow-tags "$1" HEAD:refs/heads/main
	export GOWORK=off GONOPROXY=$module GONOSUMDB=$module GIT_ALLOW_PROTOCOL=file
	export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0="url.file://$1.insteadOf" GIT_CONFIG_VALUE_0="https://$module"
	uncache
}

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

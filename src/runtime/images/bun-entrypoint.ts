// The entrypoint of kubun.dev/bun. It is a file of the image, so that it works in every runtime.

/** Its path in Bun's standard image, which some Dockerfiles name. */
export const ENTRYPOINT = "/usr/local/bin/docker-entrypoint.sh";

/**
 * Bash sets PWD, SHLVL, IFS and dozens more, so this gives the program the environment that the
 * script was started with. Only variables that Bash keeps for itself become arguments of env, which
 * other users can see. env would take a program with = in its name for a variable.
 */
const BASH_START = `start() {
  [[ $1 != *=* && -x /usr/bin/env && -r /proc/$$/environ ]] || exec "$@"
  __kubun_set=()
  unset PWD OLDPWD
  while IFS= read -r -d '' __kubun_entry; do
    __kubun_name=\${__kubun_entry%%=*}
    case $__kubun_name in
      '' | [0-9]* | *[!A-Za-z0-9_]*) ;;
      PWD | OLDPWD) export "$__kubun_entry" ;;
      _ | SHLVL | IFS | BASH* | OPT*) __kubun_set+=("$__kubun_entry") ;;
      *)
        [[ -v $__kubun_name && $__kubun_name=\${!__kubun_name} == "$__kubun_entry" ]] ||
          __kubun_set+=("$__kubun_entry")
        ;;
    esac
  done </proc/$$/environ
  exec /usr/bin/env -u _ -u SHLVL -- "\${__kubun_set[@]}" "$@"
}`;

/**
 * Returns a script that runs its arguments if the first is a program, and otherwise passes them to
 * Bun. Unlike in the standard image, Bun also gets its own commands, such as `test`, and source
 * files that are only marked as executable, as those of a ConfigMap often are.
 * @param hasBash dash would drop variables with names such as `log.level`. With -p, Bash takes no
 *   options or startup file from the environment
 */
export const entrypointScript = (hasBash: boolean): string => `#!/bin/${hasBash ? "bash -p" : "sh"}
${hasBash ? BASH_START : 'start() { exec "$@"; }'}

# A subshell, so that it changes none of the container's variables.
is_program() (
  case $1 in
    */*)
      [ -f "$1" ] && [ -x "$1" ] || exit 1
      [ -r "$1" ] || exit 0
      LC_ALL=C
      read -r first_line <"$1"
      case $first_line in '#!'* | ?ELF*) exit 0 ;; esac
      ;;
    *)
      IFS=:
      for directory in $PATH; do
        [ -f "$directory/$1" ] && [ -x "$directory/$1" ] && exit 0
      done
      ;;
  esac
  exit 1
)

case $1 in
  '' | -* | run | test | install | *.[jt]s | *.[cm][jt]s | *.[jt]sx) ;;
  *) is_program "$1" && start "$@" ;;
esac
start bun "$@"
`;

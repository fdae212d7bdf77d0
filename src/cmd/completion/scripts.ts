// The scripts get their completions from kubun, so they never go stale. `kubun __complete WORD...`
// prints a candidate, a tab and its help on each line, then ":", ":files" or ":folders".

/**
 * Bash splits words at "=" and ":", so the "--flag=" or "image:" prefix is stripped from the
 * candidates.
 */
const BASH = `_kubun() {
  local typed line last words
  read -ra words <<<"\${COMP_LINE:0:COMP_POINT}"
  [[ "\${COMP_LINE:0:COMP_POINT}" == *[[:space:]] ]] && words+=("")
  typed=\${words[-1]}
  COMPREPLY=()
  while IFS= read -r line; do
    case $line in
      :*) last=$line ;;
      "$typed"*) COMPREPLY+=("\${line%%$'\\t'*}") ;;
    esac
  done < <("\${words[0]}" __complete "\${words[@]:1}" 2>/dev/null)
  [[ $typed == --*=* ]] && COMPREPLY=("\${COMPREPLY[@]#*=}") && typed=\${typed#*=}
  [[ $typed == *:* && $COMP_WORDBREAKS == *:* ]] && COMPREPLY=("\${COMPREPLY[@]#"\${typed%:*}:"}")
  [[ \${COMPREPLY[0]} == */ ]] && compopt -o nospace
  case $last in
    :files) compopt -o filenames; mapfile -t COMPREPLY < <(compgen -f -- "$typed") ;;
    :folders) compopt -o filenames; mapfile -t COMPREPLY < <(compgen -d -- "$typed") ;;
  esac
}
complete -F _kubun kubun
`;

const ZSH = `#compdef kubun
_kubun() {
  local line last
  local -a described
  for line in "\${(@f)$("\${words[1]}" __complete "\${(@)words[2,CURRENT]}" 2>/dev/null)}"; do
    case $line in
      :*) last=$line ;;
      *) described+=("\${\${line%%$'\\t'*}//:/\\\\:}:\${line#*$'\\t'}") ;;
    esac
  done
  (( \${#described} )) && _describe kubun described
  compset -P '--*='
  case $last in
    :files) _files ;;
    :folders) _files -/ ;;
  esac
}
compdef _kubun kubun
`;

const FISH = `function __kubun_candidates
    set -l typed (commandline -ct)
    set -l before (commandline -opc)
    for line in ($before[1] __complete $before[2..-1] "$typed" 2>/dev/null)
        switch $line
            case ':files'
                __fish_complete_path (string replace -r '^--[^=]*=' '' -- "$typed")
            case ':folders'
                __fish_complete_directories (string replace -r '^--[^=]*=' '' -- "$typed")
            case ':'
            case '*'
                echo $line
        end
    end
end
complete -c kubun -f -a '(__kubun_candidates)'
`;

export const scripts = { bash: BASH, zsh: ZSH, fish: FISH } as const;

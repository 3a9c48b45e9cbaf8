package setupcmd

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
)

// Completion declares netsyctl completion.
func Completion() *command.Spec {
	return &command.Spec{
		Name:      "completion",
		Usage:     "print a shell completion script",
		ArgsUsage: "bash|zsh|fish",
		Description: `  source <(netsyctl completion bash)         # in ~/.bashrc
  source <(netsyctl completion zsh)          # in ~/.zshrc, after compinit
  netsyctl completion fish | source          # in ~/.config/fish/config.fish`,
		Choices: []string{"bash", "zsh", "fish"},
		Run:     runCompletion,
	}
}

func runCompletion(c *command.Call) (command.Result, error) {
	shell := c.Arg()
	script, err := completionScript(c.App, shell)
	if err != nil {
		return nil, err
	}
	_, err = fmt.Fprint(text.Raw(c.Stdout), script)
	return nil, err
}

func completionScript(app *cli.App, shell string) (string, error) {
	switch flags.Word(shell) {
	case "bash":
		return bashCompletion, nil
	case "zsh":
		return zshCompletion, nil
	case "fish":
		return app.ToFishCompletion()
	}
	return "", command.WrongUse("SHELL must be bash, zsh or fish (got %q)", shell)
}

// The scripts get completions by running netsyctl with --generate-bash-completion, so they always match the installed
// version. They fall back to file names.
const bashCompletion = `# bash completion of netsyctl
_netsyctl() {
  local cur="${COMP_WORDS[COMP_CWORD]}" words=("${COMP_WORDS[@]:0:COMP_CWORD}")
  if [[ "$cur" == -* ]]; then
    words+=("$cur")
  fi
  mapfile -t COMPREPLY < <(compgen -W "$("${words[@]}" --generate-bash-completion 2>/dev/null)" -- "$cur")
}
complete -o bashdefault -o default -F _netsyctl netsyctl
`

const zshCompletion = `#compdef netsyctl
_netsyctl() {
  local cur="${words[CURRENT]}"
  local -a offers asked
  asked=("${(@)words[1,CURRENT-1]}")
  if [[ "$cur" == -* ]]; then
    asked+=("$cur")
  fi
  offers=("${(@f)$(_CLI_ZSH_AUTOCOMPLETE_HACK=1 "${asked[@]}" --generate-bash-completion 2>/dev/null)}")
  if [[ -n "${offers[1]}" ]]; then
    _describe 'values' offers
  else
    _files
  fi
}
compdef _netsyctl netsyctl
if [[ "${funcstack[1]}" == _netsyctl ]]; then # a file in $fpath, which zsh reads at the first completion
  _netsyctl "$@"
fi
`

// `kubun completion`: prints a shell script that completes commands, flags and names.
import { scripts } from "./completion/scripts.ts";
import { command, UsageError } from "./model/flags.ts";

const shells = Object.keys(scripts);

export default command({
  name: "completion",
  usage: shells.join("|"),
  examples: [
    [
      "source <(kubun completion bash)",
      "Enable completion in bash; add this line to ~/.bashrc (or, with zsh for bash, to ~/.zshrc)",
    ],
    ["kubun completion fish > ~/.config/fish/completions/kubun.fish", "Enable completion in fish"],
  ],
  flags: {},
  maxArguments: 1,
  validArgs: () => shells,
  async run(_, [shell = ""]) {
    const script = scripts[shell as keyof typeof scripts];
    if (!script)
      throw new UsageError(
        `${shell ? `no completion for ${JSON.stringify(shell)}` : "a shell is required"}: choose one of ${shells.join(", ")}`,
      );
    process.stdout.write(script);
  },
});

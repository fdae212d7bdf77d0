// The hosts of docs/three-hosts.md, each with the root shell that a reader keeps open.
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Block, firstLineNotPrinted } from "../../../scripts/docs/doc-blocks.ts";
import { startConsoleCommand } from "../../../src/console/testing/command.ts";
import { busyboxLayer, dockerArchive } from "../../../src/runtime/testing/archives.ts";
import type { TestHost, TestNetwork } from "./hosts.ts";
import { deno, root } from "./tools.ts";

/** Milliseconds for one block. The guide's `retry` never gives up. */
const TIMEOUT = 300_000;

/** Stands in for SSH: the last digit of an address is in the name of that host's directory. */
const SCP = `scp() { cp -R "$2" "$HOME/../../host-\${3:10:1}/home/\${3#*:}"; }`;

export class Shell {
  readonly host: TestHost;
  readonly #process: Bun.Subprocess<"pipe", "pipe", "inherit">;
  readonly #prompts: ReadableStreamDefaultReader<Uint8Array>;
  #count = 0;

  constructor(host: TestHost) {
    this.host = host;
    this.#process = Bun.spawn(host.inside(["bash", "-e", "-o", "pipefail"]), {
      stdin: "pipe",
      stdout: "pipe",
      stderr: "inherit",
    });
    this.#prompts = this.#process.stdout.getReader();
  }

  /** Runs commands that must succeed, and returns what they printed. */
  async run(commands: string): Promise<string> {
    const script = join(this.host.dir, `script-${++this.#count}`);
    writeFileSync(script, commands.replaceAll("192.0.2.", "198.19.0."));
    this.#process.stdin.write(`. ${script} >${script}.out 2>&1 </dev/null; echo\n`);
    const timer = setTimeout(() => this.#prompts.cancel(), TIMEOUT);
    const { done } = await this.#prompts.read();
    clearTimeout(timer);
    const printed = readFileSync(`${script}.out`, "utf8");
    if (!done) return printed;
    const logs = await this.host.run(["sh", "-c", "tail -n 12 three-hosts/log/*"]);
    throw new Error(`${this.host.name}: ${commands}\n${printed.slice(-3000)}\n${logs.stdout}`);
  }
}

export async function openShells(network: TestNetwork, names: readonly string[]): Promise<Shell[]> {
  const image = await dockerArchive("busybox:1.37", [(await busyboxLayer())!]);
  const shells: Shell[] = [];
  for (const name of names) {
    const host = await network.host(name);
    writeFileSync(join(host.home, "busybox.tar"), image);
    symlinkSync(deno(), join(host.dir, "bin/deno"));
    const shell = new Shell(host);
    await shell.run(`cd '${root}'; export DENO_NO_UPDATE_CHECK=1; ${SCP}`);
    shells.push(shell);
  }
  return shells;
}

/** Runs a block on its hosts at the same time, and compares the output that the guide shows. */
export async function follow(shells: readonly Shell[], block: Block): Promise<string> {
  const chosen = shells.filter(({ host }) => (block.host ?? host.name) === host.name);
  const outputs = await Promise.all(chosen.map((shell) => shell.run(block.text)));
  for (const printed of outputs) {
    const line = firstLineNotPrinted(block.shown ?? "", printed);
    if (line)
      throw new Error(`${block.page}:${block.line} shows "${line}", but printed:\n${printed}`);
  }
  return outputs.join("");
}

export interface ConsolePage extends AsyncDisposable {
  /** Resolves once the overview has the text. */
  shows(text: string): Promise<void>;
}

/** Keeps the console of `kubun console` open in Chromium. */
export async function openConsole({ host }: Shell): Promise<ConsolePage> {
  const command = ["kubun", "console", "--kubeconfig=three-hosts/admin.kubeconfig"];
  // It ends with its host.
  const served = await startConsoleCommand(host.inside(command));
  const reader = [
    process.execPath,
    join(import.meta.dirname, "console-reader.ts"),
    served.signInUrl,
  ];
  const child = Bun.spawn(["nsenter", `--target=${host.networkPid}`, "--net", ...reader], {
    stdin: "pipe",
    stdout: "pipe",
    stderr: "inherit",
  });
  const answers = child.stdout.getReader();
  return {
    async shows(text) {
      child.stdin.write(`${text}\n`);
      if ((await answers.read()).done) throw new Error(`the console does not show "${text}"`);
    },
    async [Symbol.asyncDispose]() {
      await child.stdin.end();
      await child.exited;
    },
  };
}

// Runs Docker, Podman and Buildah, as this user or as the one who called sudo.

// biome-ignore lint/style/noRestrictedImports: the builder's output is streamed
import { spawn } from "node:child_process";
import { once } from "node:events";
import { type RunResult, run } from "../../../platform/process.ts";
import { which } from "../../../platform/runtime/which.ts";
import { type Owner, sudoUser } from "../../model/owner.ts";
import { becomeUser, loginVariables } from "../../model/sudo-user.ts";

/** The timeout of `probe`, in milliseconds. */
const PROBE_TIMEOUT = 20_000;

export class Program {
  readonly name: string;
  /** Set if the program runs as a different user than this process. */
  readonly user: Owner | undefined;
  readonly #prefix: readonly string[];
  readonly #env: NodeJS.ProcessEnv;

  /** @param options global options, which precede every command */
  constructor(
    name: string,
    options: readonly string[] = [],
    env: NodeJS.ProcessEnv = {},
    user?: Owner,
  ) {
    this.name = name;
    this.user = user;
    this.#prefix = [...(user ? becomeUser(user) : []), name, ...options];
    this.#env = { ...process.env, ...env };
  }

  /** Runs a short command with a timeout, and captures its output. */
  probe(...args: string[]): Promise<RunResult> {
    return run([...this.#prefix, ...args], { env: this.#env, timeout: PROBE_TIMEOUT });
  }

  /** Runs a command without a timeout, and captures its output. */
  run(...args: string[]): Promise<RunResult> {
    return run([...this.#prefix, ...args], { env: this.#env });
  }

  async succeeds(...args: string[]): Promise<boolean> {
    return (await this.probe(...args)).code === 0;
  }

  /** Returns what a command prints. Throws with its error message. */
  async output(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(...args);
    if (code !== 0)
      throw new Error(`${this.name} ${args[0]} failed: ${stderr.trim() || `exit code ${code}`}`);
    return stdout.trim();
  }

  /**
   * Runs a command with visible output, and resolves to whether it succeeded. Its output goes to
   * stderr, because stdout has the result.
   */
  async runVisibly(...args: string[]): Promise<boolean> {
    const [program, ...rest] = [...this.#prefix, ...args];
    const [code] = await once(
      spawn(program!, rest, { env: this.#env, stdio: ["inherit", 2, 2] }),
      "exit",
    );
    return code === 0;
  }

  /** What a command writes to stdout. Throws at the end if the command failed. */
  async *stream(...args: string[]): AsyncGenerator<Uint8Array> {
    const [program, ...rest] = [...this.#prefix, ...args];
    const child = spawn(program!, rest, { env: this.#env, stdio: ["ignore", "pipe", "inherit"] });
    const closed = once(child, "close");
    try {
      yield* child.stdout;
      const [code] = await closed;
      if (code !== 0) throw new Error(`${this.name} ${args[0]} failed with exit code ${code}`);
    } finally {
      child.kill();
    }
  }
}

/**
 * Returns the ways to run an installed program, in order of preference. Under sudo, running as the
 * invoking user is preferred to running as root, so that the program uses that user's Docker
 * context, rootless daemon, images and credentials.
 */
export function invocationsOf(name: string, env: NodeJS.ProcessEnv = {}): Program[] {
  if (which(name) === undefined) return [];
  const user = sudoUser();
  if (user === undefined || which("setpriv") === undefined) return [new Program(name, [], env)];
  return [
    new Program(name, [], { ...loginVariables(user), ...env }, user),
    new Program(name, [], env),
  ];
}

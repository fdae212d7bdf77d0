import type { Input, Processes } from "../../model/processes.ts";
import { execveSignatures, libcExecve } from "../libc-execve.ts";
import { bunNative } from "./native.ts";

const inputOf = (sink: Bun.FileSink): Input => ({
  async write(chunk) {
    // A large write returns its own promise.
    await sink.write(chunk);
    await sink.flush();
  },
  async end() {
    await sink.end();
  },
});

const signalNumber = (signal: NodeJS.Signals): number =>
  process.getBuiltinModule("node:os").constants.signals[signal];

export const bunProcesses: Processes = {
  spawn(argv, options) {
    const child = Bun.spawn([...argv], options);
    const { stdin, stdout, stderr } = child;
    return {
      pid: child.pid,
      exited: child.exited,
      stdin: stdin && inputOf(stdin),
      stdout: typeof stdout === "object" ? stdout : undefined,
      stderr: typeof stderr === "object" ? stderr : undefined,
      kill: (signal) => child.kill(signal),
      unref: () => child.unref(),
    };
  },

  spawnSync(argv, env) {
    const { exitCode, signalCode, stdout, stderr } = Bun.spawnSync([...argv], {
      stdin: "ignore",
      stdout: "pipe",
      stderr: "pipe",
      env,
    });
    const code = exitCode ?? 128 + signalNumber(signalCode as NodeJS.Signals);
    return { code, stdout: stdout.toString(), stderr: stderr.toString() };
  },

  spawnInTerminal(argv, data) {
    const { promise: drained, resolve } = Promise.withResolvers<void>();
    const child = Bun.spawn([...argv], {
      // Copy the chunk, because the terminal may reuse its buffer.
      terminal: { data: (_, chunk) => data(new Uint8Array(chunk)), exit: () => resolve() },
    });
    const terminal = child.terminal!;
    return {
      exited: child.exited,
      drained,
      kill: (signal) => child.kill(signal),
      write: (chunk) => void (terminal.closed || terminal.write(chunk)),
      resize: (width, height) => void (terminal.closed || terminal.resize(width, height)),
      close: () => terminal.close(),
    };
  },

  spawnWithChannel(argv, { cwd, env, stderr }) {
    const child = Bun.spawn([...argv], {
      stdio: ["ignore", "ignore", stderr, "socket-fd"],
      cwd,
      env,
    });
    child.unref();
    return child.stdio[3] as number;
  },

  // Bun polls the pidfds of its children in every turn.
  awaitsChild: () => false,

  execve(program, argv, env, kept = []) {
    // Bun's own closes all descriptors above 2. It still reports a failure, by failing again.
    if (kept.length > 0) {
      // musl's loader takes glibc's name for itself.
      const libc = bunNative.dlopen("libc.so.6", execveSignatures);
      libcExecve(libc, bunNative.addressOf, program, argv, env, kept);
    }
    return process.execve!(program, argv, env);
  },

  which: (name, path) => Bun.which(name, { PATH: path }) ?? undefined,

  onOutputError: (stream, listener) => void stream.on("error", listener),

  startThread: (file, { name, savesMemory = false }) =>
    new Worker(file, { name, smol: savesMemory } as WorkerOptions),
};

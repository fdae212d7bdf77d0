// A directory with a stopped cluster, in which a test runs `kubun image` and the container engines.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type RunResult, run } from "../../../src/platform/process.ts";
import { executable } from "../../../src/testing/executable.ts";
import { exhaustive, type Need } from "../../../src/testing/needs.ts";
import { type EngineName, engineDirectory } from "../../e2e/support/tools.ts";

/** Only `test:all` downloads the engines. */
export const needsEngines = (...names: EngineName[]): Need[] => [
  "root",
  "containerd",
  "runc",
  exhaustive,
  ...names.map(engineDirectory),
];

export class Workspace implements Disposable {
  readonly dir: string = mkdtempSync(join(tmpdir(), "kubun-images-"));
  /** Until a test adds a daemon's variables, `docker` reaches none. */
  readonly env: Record<string, string | undefined>;

  constructor() {
    const at = (name: string): string => join(this.dir, name);
    const cluster = {
      format: 1,
      id: "0123abcd",
      runDir: at("run"),
      runtime: "embedded",
      createdAt: "2026-01-01T00:00:00Z",
    };
    const networks = {
      podCidr: "10.244.0.0/16",
      serviceCidr: "10.96.0.0/16",
      clusterDomain: "cluster.local",
    };
    mkdirSync(at("data"));
    writeFileSync(at("data/cluster.json"), JSON.stringify({ ...cluster, ...networks }));
    writeFileSync(at("registries.conf"), '[[registry]]\nlocation = "docker.io"\nblocked = true\n');
    writeFileSync(
      at("storage.conf"),
      `[storage]\ndriver = "vfs"\ngraphroot = "${at("podman")}"\nrunroot = "${at("podman-run")}"\n`,
    );
    writeFileSync(
      at("containers.conf"),
      `[network]\nnetwork_config_dir = "${at("networks")}"\n[engine]\nlock_type = "file"\n`,
    );
    this.env = {
      PATH: process.env.PATH,
      HOME: this.dir,
      KUBUN_CLUSTER: at("data"),
      XDG_CACHE_HOME: at("cache"),
      DOCKER_HOST: `unix://${at("absent.sock")}`,
      CONTAINERS_CONF: at("containers.conf"),
      CONTAINERS_REGISTRIES_CONF: at("registries.conf"),
      CONTAINERS_STORAGE_CONF: at("storage.conf"),
    };
  }

  /** Runs a shell script in which `kubun` is the command. */
  sh(script: string, ...args: string[]): Promise<RunResult> {
    return run(["bash", "-ec", `kubun() { "${executable}" "$@"; }\n${script}`, "bash", ...args], {
      cwd: this.dir,
      env: this.env,
    });
  }

  /** The same, but it returns the output and throws for a failure. */
  async must(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.sh(script);
    if (code !== 0) throw new Error(`${script}: exit code ${code}\n${stderr}`);
    return stdout.trim();
  }

  [Symbol.dispose](): void {
    rmSync(this.dir, { recursive: true, force: true });
  }
}

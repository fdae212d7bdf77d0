// Builds with Buildah, or with Podman, which contains it and takes the same commands.
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { normalise } from "../../../api/rules/image-reference.ts";
import { cgroups } from "../../../platform/linux/cgroup.ts";
import { which } from "../../../platform/runtime/which.ts";
import { writeArchive } from "../../../runtime/build/archive.ts";
import { stageContext } from "../../../runtime/build/stage.ts";
import { hex } from "../../../runtime/images/oci.ts";
import { invokingHome, isRoot, sudoUser } from "../../model/owner.ts";
import { type BaseImage, type Builder, type BuildRequest, buildCacheDir, buildFailed, inputsDir } from "./builder.ts";
import { Program } from "./program.ts";

const storageDir = (): string => join(buildCacheDir(), "storage");

/** Under sudo, the registry logins of the calling user: the first of the files that containers-auth.json(5) lists. */
function callersAuthFile(): string | undefined {
  const user = sudoUser();
  if (user === undefined) return undefined;
  const inHome = [".config/containers/auth.json", ".docker/config.json"].map((file) => join(invokingHome(), file));
  return [`/run/user/${user.uid}/containers/auth.json`, ...inHome].find((file) => existsSync(file));
}

export class Buildah implements Builder {
  readonly #program: Program;

  constructor(name: "buildah" | "podman") {
    const runtimeDir = isRoot() ? "/run" : process.env.XDG_RUNTIME_DIR;
    const runRoot = runtimeDir ? join(runtimeDir, "kubun-build") : join(buildCacheDir(), "run");
    const env = { REGISTRY_AUTH_FILE: process.env.REGISTRY_AUTH_FILE ?? callersAuthFile() };
    this.#program = new Program(name, ["--root", storageDir(), "--runroot", runRoot], env);
  }

  async build({ context, dockerfile, ignore, flags, bases, scratch }: BuildRequest): Promise<string> {
    mkdirSync(buildCacheDir(), { recursive: true });
    mkdirSync(storageDir(), { recursive: true, mode: 0o700 });
    for (const base of bases) await this.#provide(base, scratch);
    const [idFile, ignoreFile, archive] = [join(scratch, "id"), join(scratch, "ignore"), join(scratch, "image.tar")];
    // Buildah applies no patterns to RUN --mount=type=bind, and reads exceptions differently, so it gets a copy and no patterns.
    const dir = ignore.length === 0 ? context : stageContext(context, ignore, join(inputsDir(scratch), "context"));
    writeFileSync(ignoreFile, "");
    const built = await this.#program.show(
      ...["build", "--layers", "--format=docker", "--iidfile", idFile, "--file", dockerfile],
      // A network of its own would add a bridge and firewall rules to the machine.
      ...(flags.some((flag) => flag.startsWith("--network=")) ? [] : ["--network=host"]),
      // crun, the default, refuses the hybrid cgroup layout.
      ...(cgroups().version === 1 && which("runc") ? ["--runtime=runc"] : []),
      `--ignorefile=${ignoreFile}`,
      ...flags,
      dir,
    );
    if (!built) throw buildFailed(this.#program.name);
    await this.#program.output("push", "--quiet", readFileSync(idFile, "utf8").trim(), `docker-archive:${archive}`);
    return archive;
  }

  /** Gives the image the name that Docker would resolve, which Buildah's search list may not. */
  async #provide({ name, inCluster }: BaseImage, scratch: string): Promise<void> {
    const full = normalise(name);
    if (inCluster === undefined) {
      // A failure is left to the build, whose target may not need the image.
      if (!name.startsWith(full.slice(0, full.indexOf("/") + 1)) && !(await this.#program.succeeds("tag", full, full)))
        await this.#program.show("pull", full);
      return;
    }
    const cached = `localhost/kubun-base:${hex(inCluster.id)}`;
    if (await this.#program.succeeds("tag", cached, full)) return;
    const archive = join(scratch, "base.tar");
    writeArchive(archive, cached, await inCluster.export());
    const id = await this.#program.output("pull", "--quiet", `oci-archive:${archive}`);
    await this.#program.output("tag", id, cached, full);
    rmSync(archive);
  }

  /** Its files may belong to subordinate user IDs, so it has to delete them itself. */
  static async clearCache(): Promise<void> {
    const name = (["buildah", "podman"] as const).find((program) => which(program));
    if (name && existsSync(storageDir())) await new Buildah(name).#program.output("rmi", "--all", "--force");
  }
}

// `kubun image` as a user runs it, against a running embedded runtime, one
// that is down, and containerd.
//
// @long
// @reads src/cmd/image/ src/runtime/images/ src/runtime/build/

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { digestOf } from "../../api/rules/image-manifest.ts";
import { builtinPulls } from "../../components/kubelet/builtin-pulls.ts";
import { removeCgroup } from "../../platform/linux/cgroup.ts";
import { run } from "../../platform/process.ts";
import { readArchive } from "../../runtime/images/archive.ts";
import { remoteTarget } from "../../runtime/targets/runtime.ts";
import { TestHost } from "../../runtime/testing/host.ts";
import { logOf, runPod, startContainer, waitForExit } from "../../runtime/testing/pods.ts";
import { executable } from "../../testing/executable.ts";
import { containers, lacks } from "../../testing/needs.ts";
import { freePort } from "../../testing/ports.ts";
import { until } from "../../testing/until.ts";

const kubun = (...args: string[]) => run([executable, "image", ...args]);

/** A data directory as `up` leaves it. */
function dataDir(
  at: string,
  host: TestHost,
  runtime: string,
  endpoint = host.options.socketPath,
): string {
  mkdirSync(at, { recursive: true });
  const file = {
    format: 1,
    id: host.id,
    podCidr: "10.244.0.0/16",
    serviceCidr: "10.96.0.0/16",
    clusterDomain: "cluster.local",
    createdAt: "2026-01-01T00:00:00Z",
    runDir: `/run/kubun/${host.id}`,
    runtime,
    runtimeEndpoint: endpoint,
  };
  writeFileSync(join(at, "cluster.json"), JSON.stringify(file));
  return at;
}

/**
 * Builds an image three times under one name, runs a container of the first build, and prunes
 * before and after removing it.
 */
async function expectPruning(host: TestHost, data: string, podConfig?: never): Promise<void> {
  const list = async () =>
    JSON.parse((await kubun("--data-dir", data, "ls", "-o", "json")).stdout) as {
      id: string;
      names: string[];
    }[];
  const root = mkdtempSync(join(data, "root-"));
  copyFileSync(Bun.which("busybox")!, join(root, "true"));
  const built: string[] = [];
  const build = async (version: string) => {
    writeFileSync(join(root, "version"), version);
    await kubun("build", root, "-t", "pruned:1", "--data-dir", data);
    await until("the new image", async () => {
      const { image } = await host.images.imageStatus({ image: { image: "pruned:1" } });
      return image !== undefined && !built.includes(image.id) && built.push(image.id);
    });
  };
  await build("used");
  const pod = await runPod(host, podConfig);
  await waitForExit(
    host,
    await startContainer(host, pod, "", {
      image: { image: "pruned:1" },
      command: ["/true"],
    } as never),
  );
  await build("unused");
  await using target = await remoteTarget(host.options.socketPath);
  expect(await target.replacedSize()).toBeGreaterThanOrEqual(statSync(join(root, "true")).size);
  await build("current");
  // The output is not compared: containerd may have collected the second build by itself.
  await kubun("prune", "--data-dir", data);
  const { images } = await host.images.listImages({});
  expect(built.map((id) => images.some((image) => image.id === id))).toEqual([true, false, true]);
  await host.runtime.stopPodSandbox({ podSandboxId: pod.id });
  await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  expect((await kubun("prune", "--data-dir", data)).stdout).toBe(`${built[0]}\n`);
  expect(await target.replacedSize()).toBe(0);
  expect((await list()).filter(({ id }) => built.includes(id))).toMatchObject([
    { names: ["docker.io/library/pruned:1"] },
  ]);
}

describe.skipIf(lacks(...containers))("kubun image", () => {
  let host: TestHost;
  let dir: string;
  let app: string;
  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), "kubun-image-"));
    app = join(dir, "app");
    mkdirSync(app);
    writeFileSync(join(app, "main.ts"), "console.log('built', process.env.WHO);");
    writeFileSync(
      join(app, "Dockerfile"),
      'FROM kubun.dev/bun\nENV WHO=me\nWORKDIR /srv\nCOPY main.ts .\nCMD ["main.ts"]\n',
    );
    host = await new TestHost().up();
  });
  afterAll(async () => {
    await host?.[Symbol.asyncDispose]();
    rmSync(dir, { recursive: true, force: true });
  });

  test("warns that pods do not use a built image with the tag latest", async () => {
    const data = dataDir(join(dir, "latest"), host, "embedded");
    const { stdout, stderr } = await kubun("build", app, "-t", "site", "--data-dir", data);
    await kubun("rm", "site", "--data-dir", data);
    expect([stdout, stderr]).toEqual([
      "docker.io/library/site:latest\n",
      expect.stringContaining("a pod pulls the tag latest from a registry"),
    ]);
  });

  for (const builder of ["builtin", "buildah"])
    test.skipIf(builder === "buildah" && lacks("buildah"))(
      `${builder} builds an image that has nothing to run, with a warning`,
      async () => {
        const data = mkdtempSync(join(dir, "data-"));
        writeFileSync(join(data, "Dockerfile"), 'FROM scratch\nCOPY Dockerfile /\nCMD ["/server"]');
        const { code, stderr } = await script(
          `kubun image build ${data} -t data:1 -q -o ${data}.tar --builder ${builder}`,
        );
        expect([code, stderr]).toEqual([
          0,
          expect.stringContaining("nothing to run: its command is /server"),
        ]);
      },
      120_000,
    );

  test("builds on kubun.dev/bun into the running runtime, lists, and removes", async () => {
    const data = dataDir(join(dir, "data"), host, "embedded");
    const built = await kubun("build", app, "-t", "app:1", "--data-dir", data);
    expect([built.stdout, built.stderr, built.code]).toEqual([
      "docker.io/library/app:1\n",
      `Imported into the cluster in ${data}.\n`,
      0,
    ]);
    const pod = await runPod(host);
    const id = await startContainer(host, pod, "", {
      image: { image: "app:1" },
      command: [],
    } as never);
    await waitForExit(host, id);
    expect(await logOf(host, id)).toBe("built me");
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
    const listed = await kubun("list", "--data-dir", data);
    expect(listed.stdout).toMatch(/^docker.io\/library\/app:1 +[0-9a-f]{12} +\d{2,3}\.\d MiB$/m);
    expect(listed.stdout).toContain("kubun.dev/bun:latest");
    const removed = await kubun("rm", "app:1", "absent:1", "--data-dir", data);
    expect([removed.stdout, removed.stderr, removed.code]).toEqual([
      "app:1\n",
      "kubun: absent:1: no such image\n",
      1,
    ]);
    expect((await kubun("rm", "kubun.dev/bun", "--data-dir", data)).stderr).toContain(
      "is part of kubun",
    );
  });

  test("prune --all keeps what a container uses, and the built-in image", async () => {
    await script(
      "kubun image build app -t used:1; mkdir spare; kubun image build spare -t spare:1",
    );
    const pod = await runPod(host);
    await waitForExit(
      host,
      await startContainer(host, pod, "", { image: { image: "used:1" }, command: [] } as never),
    );
    const { stdout } = await script("kubun image prune --all >/dev/null; kubun image list");
    expect(stdout.match(/^\S+/gm)).toEqual([
      "NAME",
      "docker.io/library/used:1",
      "kubun.dev/bun:latest",
    ]);
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("rm needs --force for the last tag or the ID of an image that a container uses, and no registry is asked for its ID", async () => {
    await script("kubun image build app -t removed:1 -t removed:2 --iidfile removed.id");
    const image = { image: (await script("cat removed.id")).stdout.trim() };
    const pod = await runPod(host);
    await waitForExit(host, await startContainer(host, pod, "", { image, command: [] } as never));
    const data = dataDir(join(dir, "data"), host, "embedded");
    const names = [image.image, "used:1", "removed:2", "removed:1"];
    const { stdout, stderr, code } = await kubun("rm", ...names, "--data-dir", data);
    expect([stdout, code]).toEqual([expect.stringMatching(/^(used:1\n)?removed:2\n$/), 1]);
    expect(stderr.match(/\S+(?=: a container uses this image)/g)).toEqual([
      image.image,
      "removed:1",
    ]);
    await script(`kubun image rm --force ${image.image}`);
    await expect(host.images.pullImage({ image })).rejects.toThrow("no image with this ID");
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("prunes untagged images that no container uses", () =>
    expectPruning(host, dataDir(join(dir, "data"), host, "embedded")));

  test("an archive written by build is imported under another name", async () => {
    const data = dataDir(join(dir, "data"), host, "embedded");
    const root = join(dir, "rootfs");
    mkdirSync(join(root, "etc"), { recursive: true });
    writeFileSync(join(root, "etc/x"), "x");
    const file = join(dir, "out.tar.gz");
    expect((await kubun("build", root, "-t", "x:1", "-o", file)).code).toBe(0);
    const imported = await kubun("import", file, "-t", "test.local/y:2", "--data-dir", data);
    expect(imported.stdout).toBe("test.local/y:2\n");
    const json = JSON.parse((await kubun("list", "-o", "json", "--data-dir", data)).stdout) as {
      names: string[];
    }[];
    expect(json.some((i) => i.names.includes("test.local/y:2"))).toBe(true);
  });

  /** What a container of the image prints. */
  async function printedBy(image: string): Promise<string> {
    const pod = await runPod(host);
    const id = await startContainer(host, pod, "", { image: { image }, command: [] } as never);
    await waitForExit(host, id);
    const log = await logOf(host, id);
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
    return log;
  }

  /**
   * Runs a shell script in which `kubun` is the command. Its PATH begins with `dir/bin`, and builds
   * keep their cache in `dir`.
   */
  function script(text: string, env: Record<string, string> = {}) {
    const data = dataDir(join(dir, "data"), host, "embedded");
    const own = {
      KUBUN_CLUSTER: data,
      XDG_CACHE_HOME: join(dir, "cache"),
      PATH: `${join(dir, "bin")}:${process.env.PATH}`,
      DOCKER_HOST: `unix://${dir}/absent.sock`,
    };
    const prelude = `kubun() { "${executable}" "$@"; }`;
    return run(["bash", "-ec", `${prelude}\n${text}`], {
      cwd: dir,
      env: { ...process.env, ...own, ...env },
    });
  }

  test("an image that is built on one of the runtime's can be saved, and imported from a pipe", async () => {
    const { stdout, stderr } =
      await script(`kubun image build app -t saved:1 -t saved:2 -o saved.tar
cat saved.tar | kubun image import -
kubun image import <(cat saved.tar) -t piped:1
echo text | kubun image import - || kubun image import /dev/stdin </dev/null`);
    expect(stdout).toBe(
      "docker.io/library/saved:1\ndocker.io/library/saved:2\ndocker.io/library/piped:1\n",
    );
    expect(stderr).toMatch(
      /^(Imported into .*\n){2}kubun: standard input can't be imported: .*\nkubun: standard input is empty\n$/,
    );
    expect(await printedBy("piped:1")).toBe("built me");
  });

  test.skipIf(lacks("buildah"))(
    "Buildah builds RUN and two stages on an image of the cluster, keeps its cache, and leaves out the cluster's keys",
    async () => {
      const [base, project] = [join(dir, "base/bin"), join(dir, "project")];
      for (const made of [base, join(project, "state/pki")]) mkdirSync(made, { recursive: true });
      copyFileSync(Bun.which("busybox")!, join(base, "busybox"));
      for (const applet of ["sh", "cat", "ls"]) symlinkSync("busybox", join(base, applet));
      dataDir(join(project, "state"), host, "embedded");
      writeFileSync(
        join(project, "Dockerfile"),
        `ARG TAG
FROM base:$TAG AS build
RUN cat /proc/sys/kernel/random/uuid >/once
COPY . /src
RUN ls /src >/listed
FROM base:$TAG
COPY --from=build /once /listed /
CMD cat /once /listed
`,
      );
      const build = "TAG=1 kubun image build project --builder buildah --build-arg TAG";
      const { stdout, stderr } = await script(`kubun image build base -t base:1
${build} -t staged:1
touch project/new
${build} -t staged:2`);
      expect(stdout, stderr).toEndWith("docker.io/library/staged:1\ndocker.io/library/staged:2\n");
      const [first, second] = [await printedBy("staged:1"), await printedBy("staged:2")];
      expect(first).toMatch(/^[\da-f-]{36}\s*Dockerfile$/);
      expect(second.replace(/\s*new$/, "")).toBe(first);
      const failed = await script(`echo 'RUN exit 3' >>project/Dockerfile; ${build} -t staged:3`);
      expect([failed.code, failed.stderr]).toEqual([
        1,
        expect.stringContaining("kubun: the build with buildah failed"),
      ]);
      expect(
        (await script("kubun image prune --build-cache; ls cache/kubun/build/storage/*-images"))
          .stdout,
      ).not.toMatch(/^\w{64}$/m);
    },
    300_000,
  );

  test.skipIf(lacks("buildah"))(
    "Buildah sees the same files by COPY, a bind mount and an additional context",
    async () => {
      dataDir(join(dir, "tree/src/deep/state"), host, "embedded");
      const { stderr, code } = await script(`cd tree; cp ${Bun.which("busybox")} .
touch .env src/deep/app.json src/notes.txt
printf '%s\\n' '*' '!.dockerignore' '!busybox' '!src/**/*.json' >.dockerignore
cat >Dockerfile <<END
FROM scratch
COPY . /copy
COPY --from=more . /more
RUN --mount=type=bind,target=/bind ["/copy/busybox", "find", "/bind", "/copy", "/more", "-type", "f"]
END
kubun image build . -t tree:1 -o ../tree.tar --builder buildah --build-context more=.`);
      expect(code, stderr).toBe(0);
      const files = [".dockerignore", "busybox", "src/deep/app.json"];
      expect([...stderr.match(/^\/.*/gm)!].sort()).toEqual(
        ["bind", "copy", "more"].flatMap((top) => files.map((file) => `/${top}/${file}`)),
      );
    },
    300_000,
  );

  test.skipIf(lacks("buildah", "docker-registry", "skopeo"))(
    "Buildah takes Docker's flags and --link, and finds a base image in the cluster before a registry on localhost",
    async () => {
      const { stderr, code } =
        await script(`mkdir -p sources/root; cd sources; cp ${Bun.which("busybox")} root
address=127.0.0.1:${freePort()}; base=$address/base:1
echo "{version: 0.1, storage: {inmemory: {}}, http: {addr: '$address'}}" >registry.yaml
docker-registry serve registry.yaml >/dev/null 2>&1 & trap "kill $!" EXIT
echo from the registry >root/origin; kubun image build root -t $base -o base.tar
until skopeo --insecure-policy copy -q --dest-tls-verify=false oci-archive:base.tar docker://$base 2>/dev/null; do kill -0 $!; sleep 0.1; done
build() {
  printf '%s\\n' "FROM $base" 'COPY --link origin /copy' 'RUN ["/busybox", "cat", "/origin"]' |
    kubun image build root -f - -t app:2 -o app.tar --builder buildah --no-cache "$@"
}
build --network default --cache-from app:1 --add-host a=192.0.2.1
echo from the cluster >root/origin; kubun image build root -t $base
build
build --pull`);
      expect(code, stderr).toBe(0);
      expect(stderr.match(/^from the .*/gm)).toEqual([
        "from the registry",
        "from the cluster",
        "from the registry",
      ]);
    },
    300_000,
  );

  test.skipIf(lacks("buildah"))(
    "what the builder lacks is named with its line before the build starts",
    async () => {
      const { stderr } =
        await script(`mkdir lacking; printf 'FROM scratch\\nCOPY . /a\\nADD --unpack=false . /b' >lacking/Dockerfile
kubun image build lacking -t lacking:1 --builder buildah || kubun image prune --build-cache`);
      expect(stderr).toMatch(
        /^kubun: Dockerfile line 3: Buildah 1\.\S+ does not support ADD --unpack: use Docker\n$/,
      );
    },
    300_000,
  );

  test.skipIf(lacks("buildah"))(
    "a build that fails for lack of subordinate IDs suggests sudo",
    async () => {
      chmodSync(dir, 0o755);
      const { code, stderr } = await script(`mkdir -p plain/app; cd plain; cp "${executable}" kubun
printf 'FROM scratch\\nCOPY --chown=7:7 Dockerfile /' >app/Dockerfile; chown -R 65534 .
setpriv --reuid=65534 --regid=65534 --clear-groups env -i "PATH=$PATH" "HOME=$PWD" "TMPDIR=$PWD" ./kubun image build app -t app:1 -o app.tar --builder buildah`);
      expect(stderr).toEndWith("has none for this user. Run the command again with sudo.\n");
      expect(code).toBe(1);
    },
  );

  test("a Bun project is written to an archive without a cluster", async () => {
    const { code, stderr } = await script("kubun image build app -t alone:1 -o alone.tar", {
      KUBUN_CLUSTER: join(dir, "absent"),
    });
    expect([code, stderr]).toEqual([0, ""]);
    await script("kubun image import alone.tar");
    expect(await printedBy("alone:1")).toBe("built me");
  });

  test("an image that does not fit names the cluster's disk, and not that of the archive", async () => {
    const small = join(dir, "small");
    dataDir(join(dir, "template"), host, "embedded", "/run/kubun/none.sock");
    const build = `mount -t tmpfs -o size=4m tmpfs small; cp template/* small
      "$0" image build large -t large:1 --data-dir small`;
    const { stderr } =
      await script(`mkdir small large; head -c 8M /dev/zero | tr '\\0' a >large/file
unshare --mount sh -ec '${build}' "${executable}"`);
    expect(stderr).toMatch(`the file system of ${small} is full (`);
    expect(stderr).toMatch(/image prune --all --layer-cache/);
  });

  test("an archive that does not fit leaves the earlier one whole", async () => {
    const build = `mount -t tmpfs -o size=4m tmpfs small; echo earlier >small/a.tar
      "$0" image build large -t large:1 -o small/a.tar || { ls -A small; cat small/a.tar; }`;
    const { stdout, stderr } = await script(`unshare --mount sh -ec '${build}' "${executable}"`);
    expect(stdout).toBe("a.tar\nearlier\n");
    expect(stderr).toContain("small is full");
  });

  test("under sudo, Docker builds and saves as the calling user, with the cluster's base images", async () => {
    mkdirSync(join(dir, "bin"));
    const calls = join(dir, "calls");
    writeFileSync(calls, "");
    const docker = `#!/bin/sh
echo "$(id -u) $*" >>${calls}
for word; do case $word in *oci-layout://*) layout=\${word##*://}; test -r "\${layout%:latest@*}/index.json" || exit 1 ;; esac; done
for word; do case $word in */Dockerfile) grep -qx deep/.kubun "$word.dockerignore" || exit 1 ;; esac; done
case "$1 $2" in
  version*) echo 28.0.0 28.0.0 ;;
  "buildx inspect") echo Driver: docker-container ;;
  "image inspect") test "$3" != absent && echo '[{"Id": "sha256:${"0".repeat(64)}"}]' ;;
  save*) cat ${dir}/from-docker.tar ;;
esac`;
    writeFileSync(join(dir, "bin/docker"), docker, { mode: 0o755 });
    chmodSync(calls, 0o666);
    chmodSync(dir, 0o755);
    // Under sudo the cache is in /var/cache.
    const sudo = (command: string) =>
      `SUDO_UID=65534 unshare --mount sh -c 'mount -t tmpfs tmpfs /var/cache && exec "$@"' sh "${executable}" ${command}`;
    const { stdout, stderr } = await script(`kubun image build app -t other:1 -o from-docker.tar
mkdir -p app/deep/.kubun
${sudo("image build app -t docker:1 --label a=b,c")}
rm -r app/deep
${sudo("image load loaded --from docker")}
${sudo("image load absent --from docker")}`);
    expect(stdout, stderr).toBe("docker.io/library/docker:1\ndocker.io/library/loaded:latest\n");
    expect(stderr).toContain("cannot load absent");
    const made = readFileSync(calls, "utf8").trim().split("\n");
    expect(made[3]).toMatch(
      /^65534 buildx build --load .* --build-context=localhost\/kubun-base:\w+=oci-layout:.*:latest@sha256:\w{64} --label=a=b,c .*app$/,
    );
    expect(made.slice(-4)).toEqual([
      "65534 image inspect loaded",
      "65534 save loaded:latest",
      "65534 image inspect absent",
      "0 image inspect absent",
    ]);
  }, 300_000);

  test("load saves only an image that a node lacks, and keeps a digest in the name", async () => {
    await script("mkdir -p kept own-bin; kubun image build kept -t kept:1 -o kept.tar");
    const [saved] = await readArchive(join(dir, "kept.tar"), join(dir, "kept-files"), []);
    const docker = `#!/bin/sh
case $1 in
  image) echo '[{"Id": "${digestOf(saved!.image.configBytes!)}"}]' ;;
  save) echo "$*" >>${dir}/saves; cat ${dir}/kept.tar ;;
esac`;
    writeFileSync(join(dir, "own-bin/docker"), docker, { mode: 0o755 });
    const names = ["x.test/kept:1", `x.test/kept@sha256:${"1".repeat(64)}`];
    const { stdout, stderr } = await script(
      `PATH=$PWD/own-bin:$PATH; kubun image load --from docker ${[...names, ...names].join(" ")}`,
    );
    expect(stdout, stderr).toBe(`${names.join("\n")}\n`.repeat(2));
    expect(readFileSync(join(dir, "saves"), "utf8")).toBe(
      names.map((name) => `save ${name}\n`).join(""),
    );
  });

  test("works on the store itself while the cluster is down", async () => {
    const data = dataDir(join(dir, "down"), host, "embedded", "/run/kubun/none.sock");
    const root = join(dir, "rootfs2");
    mkdirSync(root);
    writeFileSync(join(root, "f"), "f");
    expect((await kubun("build", root, "-t", "z:1", "--data-dir", data)).stdout).toBe(
      "docker.io/library/z:1\n",
    );
    expect((await kubun("list", "--data-dir", data)).stdout).toContain("docker.io/library/z:1");
    writeFileSync(join(root, "f"), "g");
    await kubun("build", root, "-t", "z:1", "--data-dir", data);
    expect((await kubun("prune", "--data-dir", data)).stdout).toMatch(/^sha256:\w{64}\n$/);
    expect((await kubun("rm", "z:1", "--data-dir", data)).code).toBe(0);
  });

  test.each([
    [["build"], "expected the directory to build"],
    [["build", "."], "needs a name for the image: -t NAME"],
    [["build", ".", "-t", "Bad Name"], 'invalid value "Bad Name" for flag --tag'],
    [["build", ".", "-t", `a@sha256:${"0".repeat(64)}`], "use a tag"],
    [["build", ".", "-t", "a", "-o", "type=local,dest=out"], "the only output is an image archive"],
    [["build", ".", "-t", "a", "--platform", "linux/amd64,linux/arm64"], "must be one platform"],
    [["build", "-", "-t", "a"], "the context must be a directory"],
    [["import", "/no/such/file"], "/no/such/file: no such file"],
    [["load"], "expected the names of the images to load"],
    [["fly"], 'unknown command "image fly"'],
    [["list", "--data-dir", "/no/such/dir"], "no cluster in /no/such/dir"],
  ])("%j ends with code 2 and says why", async (args, message) => {
    const { code, stderr } = await kubun(...args);
    expect(stderr).toContain(message);
    expect(code).toBe(2);
  });

  test.skipIf(lacks("containerd"))(
    "builds on kubun.dev/bun into containerd",
    async () => {
      const { Containerd } = await import("../../runtime/containerd/mod.ts");
      await using other = new TestHost();
      const options = {
        ...other.options,
        root: join(other.dir, "containerd"),
        state: `/run/kubun/${other.id}/containerd`,
        socket: other.options.socketPath,
      };
      const data = dataDir(join(dir, "containerd"), other, "containerd");
      const containerd = new Containerd(options);
      try {
        await containerd.start();
        const built = await kubun("build", app, "-q", "-t", "app:1", "--data-dir", data);
        expect([built.stdout, built.stderr]).toEqual(["docker.io/library/app:1\n", ""]);
        other.connect();
        const pullBun = builtinPulls(`unix://${options.socket}`);
        const { ref } = await pullBun("kubun.dev/bun:latest", () =>
          Promise.reject(new Error("pulled")),
        );
        const bun = await other.images.imageStatus({ image: { image: "kubun.dev/bun" } });
        expect(ref).toBe(bun.image!.id);
        const pod = await runPod(other, {
          linux: { cgroupParent: `/kubun-${other.id}/pod` },
        } as never);
        const id = await startContainer(other, pod, "", {
          image: { image: "app:1" },
          command: [],
        } as never);
        await waitForExit(other, id);
        expect(await logOf(other, id)).toBe("built me");
        expect((await kubun("rm", "--force", "app:1", "--data-dir", data)).code).toBe(0);
        await expectPruning(other, data, {
          metadata: { name: "pruned", namespace: "default", uid: "pruned" },
          linux: { cgroupParent: `/kubun-${other.id}/pod` },
        } as never);
      } finally {
        await other.down();
        // Stop the supervisor first, or it would restart containerd.
        await containerd.stop();
        await Containerd.removeAll(options);
        await removeCgroup(`/kubun-${other.id}`);
      }
    },
    180_000,
  );
});

// `kubun image build` and `kubun image load` with real Docker and Podman.
//
// @needs time
// @slow-peers engines
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { lacks } from "../../../src/testing/needs.ts";
import { engineDirectory, engineNames } from "../../e2e/support/tools.ts";
import { type Contents, contentsOf } from "./contents.ts";
import { startDocker } from "./docker-daemon.ts";
import { needsEngines, Workspace } from "./workspace.ts";

const filesBelow = (contents: Contents, dir: string): string[] =>
  [...contents]
    .flatMap(([path, what]) =>
      path.startsWith(dir) && what.startsWith("file") ? [path.slice(dir.length)] : [],
    )
    .sort();

for (const name of engineNames)
  describe.skipIf(lacks(...needsEngines(name), "buildah", "busybox"))(name, () => {
    const program = name.replace(/-.*/, "");
    const stack = new AsyncDisposableStack();
    let space: Workspace;

    beforeAll(async () => {
      space = stack.use(new Workspace());
      if (name === "podman") space.env.PATH += `:${engineDirectory(name)}/usr/bin`;
      else
        Object.assign(
          space.env,
          stack.use(await startDocker(name, join(space.dir, "docker"), name === "docker-20")).env,
        );
      await space.must(`mkdir -p base/bin app/src/deep app/state/.kubun own
        cp "$(command -v busybox)" base/bin; for applet in sh cp grep; do ln -s busybox base/bin/$applet; done
        kubun image build base -t acme/base:1
        cd app; touch .env src/deep/a.go 'src/[b].txt' state/.kubun/key.go
        printf '%s\\n' '*' '!**/*.go' >.dockerignore`);
    });
    afterAll(() => stack.disposeAsync());

    /** The test's daemon has no network of its own for RUN. */
    const command = "kubun image build app -t app:1 -o app.tar -f Dockerfile --network host";

    async function build(dockerfile: string, flags = ""): Promise<Contents> {
      writeFileSync(join(space.dir, "Dockerfile"), dockerfile);
      await space.must(`${command} ${flags}`);
      return await contentsOf(join(space.dir, "app.tar"));
    }

    test("builds on the cluster's image, from exactly the files of the context, with Docker's flags", async () => {
      const dockerfile = `FROM acme/base:1 AS first
        RUN --mount=type=bind,target=/bind cp -r /bind /bound
        RUN --mount=type=secret,id=word grep -q Dockerfile /run/secrets/word && grep -q '192.0.2.1.*extra' /etc/hosts
        FROM scratch
        COPY --from=first /bound /bound
        COPY --from=acme/base:1 /bin/busybox /tool/
        COPY --link . /copied`;
      const flags = `--builder ${program} --add-host extra=192.0.2.1 --secret id=word,source=secret --label a=b`;
      await space.must("echo Dockerfile >secret");
      const image = await build(dockerfile, flags);
      expect(["/bound/", "/copied/", "/tool/"].map((dir) => filesBelow(image, dir))).toEqual([
        ["src/deep/a.go"],
        ["src/deep/a.go"],
        ["busybox"],
      ]);
      expect(image.get("config.Labels")).toContain('["a","b"]');
      // No ignore file can name this one.
      await space.must("touch 'app/src/line\nbreak'");
      expect(
        filesBelow(await build("FROM scratch\nCOPY . /copied", `--builder ${program}`), "/copied/"),
      ).toEqual(["src/deep/a.go"]);
    });

    test("loads its images by name and by ID, and every builder finds them as base images", async () => {
      await space.must(
        `cd own; printf 'FROM scratch\\nCOPY Dockerfile /own/' >Dockerfile; ${program} build -q -t own -t own:2 .`,
      );
      for (const builder of ["builtin", program, "buildah"])
        expect(
          filesBelow(
            await build("FROM own:2\nCOPY src /own/", `--network= --builder ${builder}`),
            "/own/",
          ),
        ).toEqual(["Dockerfile", "deep/a.go"]);
      expect(await space.must("kubun image load own")).toBe("docker.io/library/own:latest");
      const loaded = await space.must(
        `id=$(${program} image inspect -f '{{.Id}}' own); id=\${id#sha256:}; kubun image load \${id:0:12}`,
      );
      const repository = name === "podman" ? "localhost/own" : "docker.io/library/own";
      expect(loaded.split("\n").sort()).toEqual([`${repository}:2`, `${repository}:latest`]);
      expect((await space.sh("kubun image load absent")).stderr).toContain(
        `cannot load absent:\n  `,
      );
    });

    // Docker 20 has a network of its own here, so it cannot push and exports the whole image.
    test("after an edit, only the new layer is sent, also once the cluster has lost the others", async () => {
      const sendsAll = name === "docker-20";
      await space.must(`mkdir edited small; head -c 8M /dev/urandom >edited/large
        printf '%s\\n' 'FROM acme/base:1' 'COPY large /' 'RUN cp /large /copy' 'COPY main /' >edited/Dockerfile`);
      const rebuild = `kubun image build edited -t edited:1 --network host --builder ${program} --iidfile id`;
      await space.must(`echo 1 >edited/main; ${rebuild}`);
      const inSmallTmp = `mount -t tmpfs -o size=4m tmpfs small; export TMPDIR=$PWD/small; ${rebuild}`;
      await space.must("echo 2 >edited/main");
      const { code, stderr } = await space.sh(
        'export -f kubun; unshare --mount bash -ec "$1"',
        inSmallTmp,
      );
      expect(stderr).toContain(sendsAll ? "small is full" : "Imported into the cluster in");
      expect(code === 0).toBe(!sendsAll);
      await space.must(`kubun image rm --force edited:1; kubun image prune --force; ${rebuild}
        echo 'FROM edited:1' | kubun image build edited -f - -t copy:1 -o app.tar`);
      expect(filesBelow(await contentsOf(join(space.dir, "app.tar")), "/")).toEqual(
        expect.arrayContaining(["copy", "large", "main"]),
      );
    });

    if (name !== "podman")
      test("builds with a client that, like a snap's, has a temporary directory of its own", async () => {
        const client = `#!/bin/sh
          exec unshare --mount sh -ec 'mount -t tmpfs tmpfs $TMPDIR; exec ${engineDirectory(name)}/usr/bin/docker "$@"' sh "$@"`;
        await space.must("mkdir snap private");
        writeFileSync(join(space.dir, "snap/docker"), client, { mode: 0o755 });
        writeFileSync(
          join(space.dir, "Dockerfile"),
          "FROM acme/base:1\nCOPY --link . /app\nRUN cp -r /app /b",
        );
        await space.must(`kubun image prune --build-cache
          TMPDIR=$PWD/private PATH=$PWD/snap:$PATH ${command} --builder docker`);
        expect(filesBelow(await contentsOf(join(space.dir, "app.tar")), "/b/")).toEqual([
          "src/deep/a.go",
        ]);
        expect(await space.must("ls")).not.toContain("kubun-docker");
      });

    if (name !== "podman")
      test("is passed over for what it cannot build, and the error names every builder", async () => {
        const mounted = await build(
          "FROM acme/base:1\nWORKDIR /app\nRUN --mount=type=bind,source=src,target=src cp -r src /bound",
        );
        expect(filesBelow(mounted, "/bound/")).toEqual(["deep/a.go"]);
        // Docker 20 leaves this one to Buildah.
        expect(
          filesBelow(
            await build("FROM scratch\nCOPY --from=more . /more", "--build-context more=app"),
            "/more/",
          ),
        ).toEqual(["src/deep/a.go"]);
        const heredoc = build("FROM acme/base:1\nRUN <<END\ncp /bin/busybox /made\nEND");
        if (name === "docker-26") expect((await heredoc).get("/made")).toStartWith("file");
        else
          await expect(heredoc).rejects.toThrow(
            /line 2: Docker 20\S+ without buildx does not support here-documents.*\n.*line 2: Buildah 1/,
          );
      });

    test("keeps only the user's images after prune --build-cache", async () => {
      await space.must("kubun image prune --build-cache");
      expect(await space.must(`${program} image ls --format '{{.Repository}}'`)).not.toContain(
        "kubun",
      );
    });
  });

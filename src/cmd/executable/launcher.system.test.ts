// bin/kubun and its cache, in a package whose program only says which form and version it is.
//
// @long
// @reads bin/ src/cmd/executable/
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { mustRun, run } from "../../platform/process.ts";
import { sourceFile } from "../../platform/program.ts";
import { threadFiles } from "../../platform/threads.ts";
import { lacks } from "../../testing/needs.ts";

const OWNER = 61_000;
const OTHER_USER = 61_001;

const PROGRAM = `import { isExecutable, ownBuild, selfCommand } from "./platform/program.ts";
console.log(isExecutable ? "executable" : "sources", "v1");
if (ownBuild === "native") console.log("native");
if (process.argv[2] === "stay") {
  await Bun.stdin.text();
  console.log((await import("./late.ts")).default, Bun.spawnSync(selfCommand()).stdout.toString().trim());
}`;
const COMMIT =
  "git add src && git -c user.name=test -c user.email=test@example.com commit -qm change";
const EDIT = "sed -i s/v1/v2/ src/main.ts src/late.ts";
const OVERWRITE = "printf '#!/bin/sh\\nexec echo other\\n' 1<>dist/kubun";

let root: string;

const as = (uid: number): string[] => [
  "setpriv",
  `--reuid=${uid}`,
  `--regid=${uid}`,
  "--clear-groups",
];
/** Not even root can create this home, so Bun leaves no cache on the machine. */
const env = { PATH: "/usr/bin:/bin", HOME: "/proc/nonexistent" };
const sh = (script: string, uid: number = OWNER): Promise<string> =>
  mustRun([...as(uid), "sh", "-ec", script], { cwd: root, env });

/** What the program printed, with "compiled" in front if the launcher said so. */
async function kubun(uid: number = OWNER, script = "bin/kubun"): Promise<string> {
  const { stdout, stderr } = await run([...as(uid), "sh", "-ec", script], { cwd: root, env });
  return (
    stderr.replace(/kubun: compiling .*\n/, "compiled ").replace(/kubun: waiting .*\n/, "") + stdout
  ).trim();
}

describe.skipIf(lacks("root", "setpriv", "git", "busybox"))("bin/kubun", () => {
  beforeEach(async () => {
    root = mkdtempSync(join(tmpdir(), "kubun launcher-"));
    for (const path of [
      "bin",
      "src/platform",
      "src/cmd/executable",
      "release/profiles",
      "scripts/build.ts",
      "scripts/bundles/executable.ts",
    ])
      cpSync(sourceFile(`../${path}`), join(root, path), { recursive: true });
    const empty = Object.fromEntries(
      ["wasm/layout.ts", ...threadFiles.map((file) => `src/${file}`)].map((file) => [file, ""]),
    );
    const files = {
      ...empty,
      "package.json": "{}",
      "src/main.ts": PROGRAM,
      "src/late.ts": 'export default "v1"',
    };
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), text);
    }
    await sh(`mkdir -p node_modules/bun/bin; chmod 755 .; chown -R ${OWNER}:${OWNER} .`, 0);
    // Not a symbolic link, because other users may be unable to enter this checkout.
    await mustRun([
      "sh",
      "-c",
      'ln "$0" "$1" || cp "$0" "$1"',
      process.execPath,
      join(root, "node_modules/bun/bin/bun.exe"),
    ]);
  });
  afterEach(() => rmSync(root, { recursive: true }));

  test("compiles on first use and after an update, and runs the sources while they are edited", async () => {
    await sh(`git init -q && ${COMMIT}`);
    expect(await kubun()).toBe("compiled executable v1");
    expect(await kubun()).toBe("executable v1");
    await sh(EDIT);
    expect([await kubun(), await kubun(0)]).toEqual(["sources v2", "sources v2"]);
    await sh("git checkout -q src");
    expect(await kubun()).toBe("executable v1");
    await sh(`${EDIT} && ${COMMIT}`);
    expect(await kubun()).toBe("compiled executable v2");
  });

  test("notices an update whose files have old times, and starts no Bun while nothing changes", async () => {
    await kubun();
    await sh(`${EDIT}; touch -d 1985-10-26 src/*.ts src`);
    expect(await kubun()).toBe("compiled executable v2");
    await sh("rm node_modules/bun/bin/bun.exe");
    expect(await kubun()).toBe("executable v2");
  });

  test("works with BusyBox's programs, and with a umask that lets the group write", async () => {
    mkdirSync(join(root, "programs"));
    for (const name of ["sh", "find", "ls", "readlink", "uname"])
      symlinkSync(Bun.which("busybox")!, join(root, "programs", name));
    const script = 'umask 002; mkdir -p dist; PATH="$PWD/programs" sh bin/kubun';
    expect(await kubun(OWNER, script)).toBe("compiled executable v1");
    await sh(EDIT);
    expect(await kubun(OWNER, script)).toBe("compiled executable v2");
    await sh("rm node_modules/bun/bin/bun.exe");
    expect(await kubun(OWNER, script)).toBe("executable v2");
  });

  test("first runs at once compile once, and root leaves no file of its own", async () => {
    expect((await Promise.all([kubun(0), kubun(0), kubun()])).sort()).toEqual([
      "compiled executable v1",
      "executable v1",
      "executable v1",
    ]);
    expect(await sh(`find dist ! -user ${OWNER}`)).toBe("");
  });

  test("runs the sources where it cannot write, and the executable once the owner has compiled it", async () => {
    expect(await kubun(OTHER_USER)).toBe("sources v1");
    expect(
      await kubun(0, `unshare --mount sh -c 'mount -o bind,ro "$PWD" "$PWD" && "$PWD/bin/kubun"'`),
    ).toBe("sources v1");
    expect(existsSync(join(root, "dist"))).toBe(false);
    await kubun();
    await sh("touch src/main.ts");
    expect(await kubun(OTHER_USER)).toBe("executable v1");
  });

  test.each([
    [`chown ${OTHER_USER} dist/kubun`, "compiled executable v1"],
    ["chmod g+w dist/kubun", "compiled executable v1"],
    ["chmod o+w dist", "compiled executable v1"],
    ["mv dist/kubun other; ln -s ../other dist/kubun", "compiled executable v1"],
    [`chown ${OTHER_USER} dist`, "sources v1"],
    ["mv dist other; ln -s other dist", "sources v1"],
  ])("root does not run a planted file after: %s", async (change, expected) => {
    await kubun();
    await sh(`printf '#!/bin/sh\\necho planted\\n' >dist/kubun; ${change}`, 0);
    expect(await kubun(0)).toBe(expected);
  });

  test.each([
    ["empty", ": >dist/kubun"],
    ["truncated", "truncate -s 1M dist/kubun; touch -r dist/kubun.sum dist/kubun"],
    ["another program of the same size", OVERWRITE],
    ["an older program of the same size", `${OVERWRITE}; touch -d 1985-10-26 dist/kubun`],
  ])("does not run an executable that is %s", async (_, change) => {
    await kubun();
    await sh(change);
    expect(await kubun(OTHER_USER)).toBe("sources v1");
    expect(await kubun()).toBe("compiled executable v1");
  });

  test("keeps a copy of its own dist/, but not that of another checkout", async () => {
    await kubun();
    await sh("mv dist old; cp -R old dist; mkdir other; cp -R bin src wasm package.json other");
    expect(await kubun()).toBe("executable v1");
    await sh(`(cd other; ${EDIT}; bin/kubun); rm -r dist; mv other/dist dist`);
    expect(await kubun()).toBe("compiled executable v1");
  });

  test("a build repairs an executable whose size and mtime are unchanged", async () => {
    await kubun();
    await sh(`${OVERWRITE}; touch -r dist/kubun.sum dist/kubun`);
    await sh(
      `bin/bun -e 'import { ExecutableCache } from "./src/cmd/executable/cache.ts"; await new ExecutableCache(process.cwd()).build()'`,
    );
    expect(await kubun()).toBe("executable v1");
  });

  test("runs a current native build, and after an update compiles only bytecode", async () => {
    await kubun();
    await sh("bin/bun scripts/build.ts; touch src/main.ts");
    expect(await kubun()).toBe("executable v1\nnative");
    await sh(EDIT);
    expect(await kubun()).toBe("compiled executable v2");
  });

  test("does not wait for a build that is running", async () => {
    await using build = Bun.spawn([...as(OWNER), "bin/bun", "scripts/build.ts"], {
      cwd: root,
      env,
      stderr: "pipe",
    });
    const notices = build.stderr.pipeThrough(new TextDecoderStream()).getReader();
    expect((await notices.read()).value).toContain("machine code");
    {
      build.kill("SIGSTOP");
      using _ = { [Symbol.dispose]: () => build.kill("SIGCONT") };
      expect(await kubun()).toBe("compiled executable v1");
    }
    expect(await build.exited).toBe(0);
    expect(await kubun()).toBe("executable v1\nnative");
    await sh("bin/bun scripts/build.ts --bytecode");
    expect(await kubun()).toBe("executable v1");
  });

  test("a native build that fails says why, and gives a bytecode build", async () => {
    await sh(`echo 'export const port: number = "80"; void port;' >>src/main.ts`);
    expect(await sh("bin/bun scripts/build.ts 2>&1")).toMatch(
      /the native build failed, so this is a bytecode build.*TS2322.*main\.ts.*Built /s,
    );
    expect(await kubun()).toBe("executable v1");
  });

  test("falls back to the sources if they do not compile, and does not try at every command", async () => {
    await sh(`echo 'import "./missing.ts"' >src/${threadFiles[0]}`);
    expect(await kubun()).toMatch(/running from the sources.*missing\.ts.*sources v1$/s);
    expect(await kubun()).toBe("sources v1");
    await sh(`echo >src/${threadFiles[0]}`);
    expect(await kubun()).toBe("compiled executable v1");
  });

  test.each([`${EDIT}; bin/kubun`, `${EDIT}; rm -r dist`])(
    "a running process keeps its code and can start others after: %s",
    async (update) => {
      await using running = Bun.spawn([...as(OWNER), "bin/kubun", "stay"], {
        cwd: root,
        env,
        stdin: "pipe",
        stderr: "ignore",
      });
      const output = running.stdout.pipeThrough(new TextDecoderStream()).getReader();
      expect((await output.read()).value).toBe("executable v1\n");
      await sh(update);
      await running.stdin.end();
      expect((await output.read()).value).toBe("v1 executable v2\n");
    },
  );
});

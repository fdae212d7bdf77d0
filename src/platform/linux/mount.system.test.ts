import { expect, test } from "bun:test";
import { mkdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { lacks } from "../../testing/needs.ts";
import { bindMount, detachAllUnder, MountFlag, mount, mountOverlay, mountsUnder } from "./mount.ts";
import { tempDirectories } from "./testing.ts";

const makeDir = tempDirectories("mount-");

test.skipIf(lacks("root"))(
  "mounts are found and unmounted through any path to their directory, whatever its name",
  () => {
    const top = makeDir("found", "real ü,:\\ \n#/a", "plain");
    const real = join(top, "real ü,:\\ \n#");
    symlinkSync(real, join(top, "link"));
    mount("tmpfs", join(real, "a"), "tmpfs", 0);
    mount("tmpfs", join(real, "a"), "tmpfs", 0);
    mkdirSync(join(real, "a/b"));
    mount("tmpfs", join(real, "a/b"), "tmpfs", 0);
    expect(mountsUnder(join(top, "link"))).toEqual([
      join(real, "a/b"),
      join(real, "a"),
      join(real, "a"),
    ]);
    expect(detachAllUnder(join(top, "link"))).toBe(3);
    expect(mountsUnder(real)).toEqual([]);
  },
);

test.skipIf(lacks("root"))(
  "a user's disk stays mounted when a bind mount that includes it is removed",
  () => {
    const top = makeDir("shared");
    mount("tmpfs", top, "tmpfs", 0);
    // systemd makes all mounts shared like this.
    mount(null, top, null, MountFlag.SHARED);
    makeDir("shared/user/disk");
    makeDir("shared/pod/volume");
    mount("tmpfs", join(top, "user/disk"), "tmpfs", 0);
    writeFileSync(join(top, "user/disk/file"), "theirs");
    bindMount(join(top, "user"), join(top, "pod/volume"), { recursive: true });
    expect(readFileSync(join(top, "pod/volume/disk/file"), "utf8")).toBe("theirs");
    expect(detachAllUnder(join(top, "pod"))).toBe(2);
    expect(mountsUnder(join(top, "pod"))).toEqual([]);
    expect(readFileSync(join(top, "user/disk/file"), "utf8")).toBe("theirs");
  },
);

test.skipIf(lacks("root"))(
  "an overlay accepts any layer names, and more paths than fit in the mount options",
  () => {
    const top = makeDir("overlay:a,b\\c%", "upper", "work", "merged");
    const lower = Array.from({ length: 60 }, (_, i) => {
      const layer = join(top, `${i} ${"long".repeat(40)}`);
      mkdirSync(layer);
      writeFileSync(join(layer, "top"), String(i));
      writeFileSync(join(layer, `f${i}`), "");
      return layer;
    });
    mountOverlay(join(top, "merged"), lower, join(top, "upper"), join(top, "work"));
    expect(readFileSync(join(top, "merged/top"), "utf8")).toBe("0");
    writeFileSync(join(top, "merged/f59"), "written");
    expect(readFileSync(join(top, "upper/f59"), "utf8")).toBe("written");
  },
);

test.skipIf(lacks("root"))("an overlay takes as many layers as the kernel does", () => {
  const top = makeDir("tall", "upper", "work", "merged");
  const lower = Array.from({ length: 501 }, (_, i) => {
    const layer = join(top, String(i));
    mkdirSync(layer);
    for (const name of ["top", `f${i}`]) writeFileSync(join(layer, name), String(i));
    return layer;
  });
  const overlay = (layers: number) =>
    mountOverlay(
      join(top, "merged"),
      lower.slice(0, layers),
      join(top, "upper"),
      join(top, "work"),
    );
  expect(() => overlay(501)).toThrow("at most 500");
  overlay(500);
  expect(["top", "f499"].map((name) => readFileSync(join(top, "merged", name), "utf8"))).toEqual([
    "0",
    "499",
  ]);
});

test.skipIf(lacks("root"))("a file has its directory's device, wherever its layer is", () => {
  const top = makeDir("devices", "layer", "scratch", "root");
  const at = (path: string): string => join(top, path);
  mount("tmpfs", at("scratch"), "tmpfs", 0);
  for (const name of ["scratch/upper", "scratch/work"]) mkdirSync(at(name));
  writeFileSync(at("layer/file"), "");
  mountOverlay(at("root"), [at("layer")], at("scratch/upper"), at("scratch/work"));
  expect(statSync(at("root/file")).dev).toBe(statSync(at("root")).dev);
});

import { expect, test } from "bun:test";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { lacks } from "../../testing/needs.ts";
import { bindMount, detachAllUnder, MountFlag, mount, mountOverlay, mountsUnder } from "./mount.ts";
import { places } from "./testing.ts";

const place = places("mount-");

test.skipIf(lacks("root"))("mounts are found and undone by any path of their folder, whatever its name", () => {
  const top = place("found", "real ü,:\\ \n#/a", "plain");
  const real = join(top, "real ü,:\\ \n#");
  symlinkSync(real, join(top, "link"));
  mount("tmpfs", join(real, "a"), "tmpfs", 0);
  mount("tmpfs", join(real, "a"), "tmpfs", 0);
  mkdirSync(join(real, "a/b"));
  mount("tmpfs", join(real, "a/b"), "tmpfs", 0);
  expect(mountsUnder(join(top, "link"))).toEqual([join(real, "a/b"), join(real, "a"), join(real, "a")]);
  expect(detachAllUnder(join(top, "link"))).toBe(3);
  expect(mountsUnder(real)).toEqual([]);
});

test.skipIf(lacks("root"))("a user's disk stays mounted where a folder that showed it too is taken away", () => {
  const top = place("shared");
  mount("tmpfs", top, "tmpfs", 0);
  // As systemd does it for the whole machine.
  mount(null, top, null, MountFlag.SHARED);
  place("shared/user/disk");
  place("shared/pod/volume");
  mount("tmpfs", join(top, "user/disk"), "tmpfs", 0);
  writeFileSync(join(top, "user/disk/file"), "theirs");
  bindMount(join(top, "user"), join(top, "pod/volume"), { recursive: true });
  expect(readFileSync(join(top, "pod/volume/disk/file"), "utf8")).toBe("theirs");
  expect(detachAllUnder(join(top, "pod"))).toBe(2);
  expect(mountsUnder(join(top, "pod"))).toEqual([]);
  expect(readFileSync(join(top, "user/disk/file"), "utf8")).toBe("theirs");
});

test.skipIf(lacks("root"))("an overlay takes layers of any name, and more of them than their paths fit the options", () => {
  const top = place("overlay:a,b\\c%", "upper", "work", "merged");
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
});

test.skipIf(lacks("root"))("an overlay takes as many layers as the kernel does", () => {
  const top = place("tall", "upper", "work", "merged");
  const lower = Array.from({ length: 501 }, (_, i) => {
    const layer = join(top, String(i));
    mkdirSync(layer);
    for (const name of ["top", `f${i}`]) writeFileSync(join(layer, name), String(i));
    return layer;
  });
  const overlay = (layers: number) => mountOverlay(join(top, "merged"), lower.slice(0, layers), join(top, "upper"), join(top, "work"));
  expect(() => overlay(501)).toThrow("at most 500");
  overlay(500);
  expect(["top", "f499"].map((name) => readFileSync(join(top, "merged", name), "utf8"))).toEqual(["0", "499"]);
});

import { afterEach, expect, test } from "bun:test";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { selectNodeFiles } from "./host-paths.ts";
import { removeTemporaries, settings, temporary, write } from "./testing.ts";

afterEach(removeTemporaries);

const files = [
  ...[
    "root/data/db/a",
    "root/data/other/a",
    "root/mnt/machine/a",
    "root/var/log/a",
    "root/usr/stub",
  ],
  ...[
    "overlays/usr/upper/local/db/a",
    "overlays/usr/upper/libexec/kubernetes/kubelet-plugins/volume/exec/a",
    "overlays/etc/upper/kubernetes/a",
    "overlays/etc/upper/app/a",
  ],
];

test.each<[string, boolean, string[]]>([
  ["/data/db", false, ["root/data/db/a"]],
  ["/link/db", true, ["root/data/db/a", "root/link"]],
  ["/usr/local/db", true, ["overlays/usr/upper/local/db/a"]],
  ["/usr/local/db", false, []],
  ["/etc", true, ["overlays/etc/upper/app/a"]],
  ["/", true, ["root/data/db/a", "root/data/other/a", "root/link"]],
  ["/", false, []],
  ["/var/log", true, []],
  ["/usr/libexec/kubernetes/kubelet-plugins/volume/exec", true, []],
  ["/mnt/machine", true, []],
  ["/absent", true, []],
])(
  "of a node whose pod mounts %s (writable: %p), a backup has %j",
  (path, isWritable, expected) => {
    const dir = temporary();
    for (const file of files) write(join(dir, file));
    symlinkSync("/data", join(dir, "root/link"));
    const cluster = { ...settings, nodeMounts: [{ hostPath: "/srv", nodePath: "/mnt/machine" }] };
    const { includes } = selectNodeFiles(dir, cluster, 0, new Map([[path, isWritable]]));
    expect([...files, "root/link"].filter(includes)).toEqual(expected);
  },
);

// No object that the API accepts stops the others, with each pod network and proxy mode.
// `KUBUN_SEED=N KUBUN_CASES=1000` repeats one batch.
//
// @long
// @needs time
// @reads src/proxy/ src/calico/ src/flannel/ src/dns/ src/testing/accepted/
import { test } from "bun:test";
import { isExhaustive } from "../../../src/testing/needs.ts";
import { testAcceptedObjects } from "../support/accepted-objects.ts";

const userspace = ["--proxy-arg=proxy-mode=userspace", "--allow-unenforced-policies"];
const clusters: Record<string, string[]> = {
  "bridge and nftables": [],
  "flannel and nftables": ["--network=flannel"],
  "calico and nftables": ["--network=calico"],
  "bridge and userspace": userspace,
  "flannel and userspace": ["--network=flannel", ...userspace],
};

for (const [name, flags] of Object.entries(clusters))
  test(
    `a new application works beside generated objects, with ${name}`,
    () => testAcceptedObjects(flags, isExhaustive ? 20_000 : 2000),
    4 * 3_600_000,
  );

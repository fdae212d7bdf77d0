// The tour of docs/components.md, for a user with sudo and Bun alone. It runs on the bytecode
// build, which is what a new clone has.
//
// @peers helm
// @not-on-deno local-cluster.test.ts has the components on Deno

import { test } from "bun:test";
import { bytecodeExecutable } from "../../../scripts/bundles/executable.ts";
import { blocksOf } from "../../../scripts/docs/doc-blocks.ts";
import { CHECKOUT, followAlone } from "../support/manual.ts";
import { followTour, step, tour } from "../support/tour.ts";

await bytecodeExecutable();

const useBytecode = step(`sudo cp -a ${CHECKOUT}/dist/bytecode .bytecode
sudo cp -P --remove-destination ${CHECKOUT}/dist/.bun .bytecode
sudo mount --bind .bytecode ${CHECKOUT}/dist
kubun version | grep -x 'build bytecode'`);

const IS_PRIVATE = `
[ -z "$(find .kubun-local/pki .kubun-local/admin.kubeconfig \\( -name '*.key' -o -name '*.kubeconfig' \\) \\( ! -perm 600 -o ! -user jo \\))" ]
NODE=$(kubectl get node vm -o jsonpath='{..addresses[0].address}')
TWO=$(kubectl get node two -o jsonpath='{..addresses[0].address}')
[ -z "$(ss -Hltn | grep -vE " (127.0.0.1|\\[::1\\]|$NODE|\${TWO%.*}.1):")" ]
terminal bun -e 'Bun.serve({ port: 9000, fetch() {} }); console.log("listens on")' control
started control
neighbor_connects 198.51.100.2:9000
kill $!
for address in $NODE:6443 $TWO:10250 $TO:8080 $(kubectl get pods -o jsonpath='{.items[0].status.podIP}'):8080 \\
  198.51.100.2:$(kubectl get service hello -o jsonpath='{..nodePort}'); do
  timeout 5 bash -c "exec 3<>/dev/tcp/\${address/://}"
  if neighbor_connects $address; then echo "a neighbor reaches $address"; exit 1; fi
done`;

/** The script's own output is in the file "said". */
const KERNELS_WORKED = `ask
[ $(grep '^ *10 Hello' said | sort -u | wc -l) = 1 ]
grep -qE '^flannel_udp_packets_total.*received.* [1-9]' said
kubun status`;

test("bun start runs the example", async () => {
  const start = step(`sudo "$(command -v bun)" start | grep 'Hello from hello-'`);
  const steps = [useBytecode, step(". test/e2e/support/tour.sh"), start];
  await followAlone(steps.map((block) => ({ ...block, test: "alone" })));
}, 300_000);

test("both parts of the tour work after the README, and other machines reach nothing", async () => {
  const readme = blocksOf("README.md").filter(({ test }) => test === "cluster");
  await followTour(
    [...tour.slice(0, -1), step(KERNELS_WORKED), step(IS_PRIVATE)],
    [useBytecode, ...readme],
  );
}, 300_000);

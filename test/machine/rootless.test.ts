// A user without sudo runs the README's example on a stock Debian 13. The tests are steps of one
// story.
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { lacks } from "../../src/testing/needs.ts";
import { type Registry, startRegistry } from "./support/registry.ts";
import { askFromPod, CURL, README_ENV, trust, WAIT } from "./support/steps.ts";
import { TEST_TIMEOUT, VirtualMachine, virtualMachines } from "./support/virtual-machine.ts";

setDefaultTimeout(TEST_TIMEOUT);

const ASK_NODE_PORT = `${CURL} http://127.0.0.1:$(kubectl get service hello -o jsonpath='{.spec.ports[0].nodePort}')/`;

/**
 * What a cluster could leave on the machine. The user's session has processes and a scope of its
 * own.
 */
const STATE = `
  ps -eo uid=,comm= | awk '$1 >= 1000 && $2 !~ /^(systemd|.sd-pam.|sshd.*)$/'
  lsns -no TYPE -t user; ip -o link; nft list ruleset; ss -Hltn | awk '{ print $4 }' | sort
  cut -d' ' -f2 /proc/self/mounts; cat /proc/sys/net/ipv4/ip_forward
  find /sys/fs/cgroup /run /tmp /var/lib -maxdepth 5 '(' -name '*kubun*' -o -name 'run-*.scope' ')'`;

describe.skipIf(lacks(...virtualMachines, "docker-registry"))(
  "without sudo on a stock Debian 13",
  () => {
    const undo = new AsyncDisposableStack();
    let vm: VirtualMachine;
    let registry: Registry;
    let before: string;

    const asUser = (script: string) => vm.user(`${README_ENV}\n${script}`);

    beforeAll(async () => {
      registry = undo.use(await startRegistry());
      vm = undo.use(await VirtualMachine.create());
      await vm.boot({ forwardedPorts: [registry.port] });
      await vm.root(`${trust(registry)}; rm /etc/sudoers.d/no-password`);
    });
    afterAll(() => undo.disposeAsync());

    test("up says what an administrator has to do", async () => {
      const said = await asUser("! sudo -n true; kubun up --detach 2>&1 || echo exit code $?");
      expect(said).toMatch(
        /apt-get install .*uidmap slirp4netns.*modprobe br_netfilter.*sudo \S+ up --detach\nexit code 2\n$/s,
      );
      const fixes = [...said.matchAll(/→ (.*)/g)].map(([, fix]) =>
        fix!.replaceAll("sudo ", "").replace(" install ", " install -y "),
      );
      await vm.root(["apt-get update", ...fixes].join("\n"));
      before = await vm.root(STATE);
    });

    test("after that the example answers at its node port, and behind an Ingress", async () => {
      const answers = await asUser(`
      kubun up --detach >&2
      kubectl apply -f examples/hello >&2
      kubectl create ingress hello --rule='hello.localhost/*=hello:80' >&2
      kubectl rollout status deployment/hello ${WAIT} >&2
      ${ASK_NODE_PORT}
      ${CURL} http://hello.localhost:8880/`);
      expect(answers).toMatch(/^(Hello from hello-\S+\n){2}$/);
    });

    test("an image is pulled from a registry, and its pod has a memory limit and reaches the example", async () => {
      const container = { resources: { limits: { memory: "64Mi" } } };
      expect(await asUser(askFromPod(registry, container))).toStartWith("Hello from hello-");
      expect(await asUser("kubun image list; kubun status")).toMatch(/\/box.*port forwarding/s);
    });

    test("down leaves nothing", async () => {
      await asUser("kubun down");
      expect(await vm.root(STATE)).toBe(before);
    });

    test("the cluster starts again with pasta, and --purge deletes its files", async () => {
      await vm.root("apt-get install -y --no-install-recommends passt; dpkg --remove slirp4netns");
      expect(await asUser(`kubun up --detach >&2; ${ASK_NODE_PORT}`)).toStartWith(
        "Hello from hello-",
      );
      const pulled = await asUser(
        `kubectl delete pod client >&2; ${askFromPod(registry, { imagePullPolicy: "Always" })}`,
      );
      expect(pulled).toStartWith("Hello from hello-");
      await asUser("kubun down --purge; test ! -e .kubun");
      // The pulled image's layer stays for later clusters.
      expect(await asUser("ls -A ~/.local/share/kubun")).toBe("layers\n");
      await asUser("kubun image prune --layer-cache; test ! -e ~/.local/share/kubun");
      expect(await vm.root(STATE)).toBe(before);
    });
  },
);

// What scripts do with crictl and kubeadm on the control plane node of a kind cluster.
import { expect } from "bun:test";
import { eventually } from "../../../src/testing/until.ts";

/** Runs a script in `sh -e` on the node, and returns its output. */
export type NodeShell = (script: string) => Promise<string>;

const KUBECTL = "kubectl --kubeconfig /etc/kubernetes/admin.conf";

/** @param image has /busybox or /bin/busybox, and is on the node */
export async function checkCrictl(
  onNode: NodeShell,
  image: string,
  busybox: string,
): Promise<void> {
  const sh = async (script: string): Promise<string> => (await onNode(script)).trim();
  const spec = { nodeName: await sh("hostname"), terminationGracePeriodSeconds: 0 };
  await sh(`${KUBECTL} run inspected --image ${image} --overrides '${JSON.stringify({ spec })}' \\
    --command -- ${busybox} sh -c 'echo out; echo err >&2; exec ${busybox} sleep 9999'`);
  let id = "";
  await eventually(async () => {
    id = (await sh("crictl ps -q --name '^inspected$'")).slice(0, 13);
    expect(await sh(`crictl logs ${id} 2>&1 | sort`)).toBe("err\nout");
  });
  expect(await sh(`crictl logs ${id} 2>/dev/null`)).toBe("out");
  expect(await sh(`echo in | crictl exec -i ${id} ${busybox} cat -n`)).toBe("1\tin");
  const pid = `crictl inspect -o go-template --template '{{.info.pid}}' ${id}`;
  expect(await sh(`tr '\\0' ' ' </proc/$(${pid})/cmdline`)).toBe(`${busybox} sleep 9999`);

  const byLabel = "--label io.kubernetes.pod.name=inspected";
  const { containers } = JSON.parse(await sh(`crictl ps -o json ${byLabel}`));
  expect(containers).toMatchObject([{ state: "CONTAINER_RUNNING" }]);
  const pod = JSON.parse(await sh(`crictl inspectp $(crictl pods -q ${byLabel})`));
  expect(pod.status.id).toBe(containers[0].podSandboxId);

  const endpoint = "$(sed -n 's/^runtime-endpoint: //p' /etc/crictl.yaml)";
  const { status } = JSON.parse(await sh(`crictl --runtime-endpoint ${endpoint} info`));
  expect(status.conditions[0]).toMatchObject({ type: "RuntimeReady", status: true });
  expect(await sh(`crictl images --digests ${image}`)).toMatch(/^IMAGE +TAG +DIGEST .*\n\S+box /);
  await sh(`${KUBECTL} delete pod inspected`);
}

export async function checkKubeadm(onNode: NodeShell): Promise<void> {
  const sh = async (script: string): Promise<string> =>
    (await onNode(`unset KUBECONFIG; ${script}`)).trim();
  const join = await sh("kubeadm token create --print-join-command --description mine");
  expect(join).toMatch(/^kubeadm join \S+:6443 --token \S+ --discovery-token-ca-cert-hash sha256:/);
  const [, , endpoint, , token] = join.split(" ");
  const asToken = `--server https://${endpoint} --token ${token} --certificate-authority /etc/kubernetes/pki/ca.crt`;
  await eventually(async () =>
    expect(await sh(`kubectl --kubeconfig /dev/null ${asToken} auth whoami`)).toContain(
      "system:bootstrappers:kubeadm:default-node-token",
    ),
  );
  expect(await sh("kubeadm token list")).toMatch(new RegExp(`${token} +2[34]h .* mine `));
  expect(await sh(`kubeadm token delete ${token}; kubeadm token list`)).not.toContain(token!);

  const asUser = `kubeadm kubeconfig user --client-name jo --org team >/tmp/jo.conf
    kubectl --kubeconfig /tmp/jo.conf auth whoami -o jsonpath='{..username} {..groups[0]}'`;
  expect(await sh(asUser)).toBe("jo team");
  expect(await sh("kubeadm certs check-expiration")).toMatch(/^apiserver +\w+ .* 36\dd +ca +no$/m);
}

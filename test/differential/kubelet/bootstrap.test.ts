// Requests a kubelet's certificate from upstream's API server. On Debian's etcd 3.4, that server
// refuses a watch that starts with the current state.
//
// @peers upstream
// @long
// @reads src/client/wait-for.ts src/kubelet/certificates/
import { expect, test } from "bun:test";
import { HttpTransport } from "../../../src/client/http.ts";
import { loadKubeconfig } from "../../../src/client/kubeconfig.ts";
import { certificateSigningRequests } from "../../../src/client/resources.ts";
import { kubeletRequest, requestCertificate } from "../../../src/kubelet/certificates/request.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { until } from "../../../src/testing/until.ts";
import { startServers } from "../api/servers.ts";
import { upstreamProgram } from "../setup.ts";

test.skipIf(lacks("etcd", upstreamProgram("kube-apiserver")))(
  "TLS bootstrapping ends against an API server that refuses streaming lists",
  async () => {
    await using servers = await startServers({ hasWatchCache: true });
    const config = await loadKubeconfig(servers.ours.kubeconfig);
    const api = new HttpTransport({ ...config, server: servers.upstream.server });
    const sign = async (): Promise<void> => {
      const { metadata } = await until(
        "the request",
        async () => (await api.list(certificateSigningRequests)).items[0],
      );
      const target = { ...certificateSigningRequests, name: metadata.name! };
      const conditions = [{ type: "Approved", status: "True" }];
      await api.patch({ ...target, subresource: "approval" }, "merge", { status: { conditions } });
      await api.patch({ ...target, subresource: "status" }, "merge", {
        status: { certificate: btoa(servers.ours.ca) },
      });
    };
    const { signal } = new AbortController();
    const [pair] = await Promise.all([
      requestCertificate(api, kubeletRequest("n1"), signal),
      sign(),
    ]);
    api.close();
    expect(pair.cert).toBe(servers.ours.ca);
  },
  300_000,
);

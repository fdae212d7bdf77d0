// ClusterTrustBundles and pod certificates, from the API server and its controllers to the files of
// a projected volume.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { createPrivateKey, X509Certificate } from "node:crypto";
import type * as certificatesV1 from "../api/gen/certificates/v1.ts";
import type * as core from "../api/gen/core/v1.ts";
import { timestamp } from "../api/rules/time.ts";
import {
  clusterRoles,
  clusterTrustBundles,
  nodes,
  podCertificateRequests,
  pods,
  serviceAccounts,
} from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import { ControllerManager } from "../controllers/mod.ts";
import { ObjectCache } from "../kubelet/config/objects.ts";
import { PodCertificates } from "../kubelet/config/pod-certificates.ts";
import { trustAnchors } from "../kubelet/config/trust-anchors.ts";
import { issueCertificate } from "../platform/crypto/certificate.ts";
import { signCsr } from "../platform/crypto/certificate-request.ts";
import { generateStubCsr } from "../platform/crypto/stub-csr.ts";
import { encodePem } from "../platform/crypto/x509/pem.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { startApiServer, type TestApiServer } from "./api-server.ts";
import { until } from "./until.ts";

type Request = certificatesV1.PodCertificateRequest;

const HOUR = 3_600_000;
const SIGNER = "example.com/signer";
const clusterRoleBindings = { ...clusterRoles, resource: "clusterrolebindings" };
const NAMESPACE = "default";
const validity = {
  notBefore: new Date(Date.now() - HOUR),
  notAfter: new Date(Date.now() + 100 * HOUR),
};
const [first, second] = ["first", "second"].map((commonName) =>
  issueCertificate({ commonName, isCa: true, ...validity }),
) as [ReturnType<typeof issueCertificate>, ReturnType<typeof issueCertificate>];

let server: TestApiServer;
let admin: ApiTransport;
let kubelet: ApiTransport;
let objects: ObjectCache;

beforeAll(async () => {
  server = await startApiServer({
    kubernetesVersion: "1.37",
    enabledAdmission: ["NodeRestriction"],
    authorizationModes: ["Node", "RBAC"],
  });
  admin = server.api.transport({ name: "admin", groups: ["system:masters"] });
  kubelet = server.api.transport({ name: "system:node:n1", groups: ["system:nodes"] });
  objects = new ObjectCache(kubelet, () => {});
  await admin.create(nodes, { metadata: { name: "n1" } });
  await admin.create(
    { ...serviceAccounts, namespace: NAMESPACE },
    { metadata: { name: "default" } },
  );
});

afterAll(async () => {
  await objects.stop();
  await server[Symbol.asyncDispose]();
});

const refusalOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => "accepted",
    (error: Error) => error.message,
  );

const createPod = (name: string, source: core.VolumeProjection, nodeName = "n1") =>
  admin.create<core.Pod>(
    { ...pods, namespace: NAMESPACE },
    {
      metadata: { name },
      spec: {
        nodeName,
        containers: [{ name: "c", image: "i" }],
        volumes: [{ name: "v", projected: { sources: [source] } }],
      },
    },
  );

/** A user who may write both kinds, and has these verbs for the signers of example.com. */
async function userWith(name: string, ...verbs: string[]): Promise<ApiTransport> {
  const apiGroups = ["certificates.k8s.io"];
  const rules = [
    {
      apiGroups,
      resources: ["clustertrustbundles", "podcertificaterequests/status"],
      verbs: ["*"],
    },
    { apiGroups, resources: ["signers"], resourceNames: ["example.com/*"], verbs },
  ];
  await admin.create(clusterRoles, { metadata: { name }, rules });
  await admin.create(clusterRoleBindings, {
    metadata: { name },
    roleRef: { kind: "ClusterRole", name },
    subjects: [{ kind: "User", name }],
  });
  return server.api.transport({ name, groups: ["system:authenticated"] });
}

describe("ClusterTrustBundles", () => {
  const bundle = (name: string, trustBundle: string, signerName?: string, labels?: object) => ({
    metadata: { name, labels },
    spec: { signerName, trustBundle },
  });

  test.each([
    [bundle("empty", "text"), "at least one trust anchor must be provided"],
    [
      bundle("twice", first.cert + second.cert + first.cert),
      "duplicate trust anchor (indices [0 2])",
    ],
    [
      bundle("leaf", issueCertificate({ commonName: "leaf", ...validity }, first).cert),
      "entry 0 does not have the CA bit set",
    ],
    [bundle("key", first.cert + first.key), "entry 1 has bad block type: EC PRIVATE KEY"],
    [
      bundle("junk", encodePem("CERTIFICATE", Buffer.from("junk"))),
      "entry 0 does not parse as X.509",
    ],
    [bundle("a:b", first.cert), 'without signer name must not have ":" in its name'],
    [bundle("plain", first.cert, SIGNER), "must be named with prefix example.com:signer:"],
  ])("an invalid one is refused (%#)", async (object, reason) => {
    expect(await refusalOf(admin.create(clusterTrustBundles, object))).toContain(reason);
  });

  test("one with a signer needs the permission to attest for it", async () => {
    const object = bundle("example.com:attested:1", first.cert, "example.com/attested");
    const refused = await refusalOf(
      (await userWith("reader", "get")).create(clusterTrustBundles, object),
    );
    expect(refused).toContain('user not permitted to attest for signerName "example.com/attested"');
    await (await userWith("attester", "attest")).create(clusterTrustBundles, object);
  });

  test("a kubelet projects the selected ones, each certificate once", async () => {
    await admin.create(
      clusterTrustBundles,
      bundle("example.com:signer:1", `a comment\n${first.cert}`, SIGNER, { live: "no" }),
    );
    await admin.create(
      clusterTrustBundles,
      bundle("example.com:signer:2", first.cert + second.cert, SIGNER, { live: "yes" }),
    );
    const pod = await createPod("trusting", {
      clusterTrustBundle: { name: "example.com:signer:1", path: "ca.pem" },
    });
    const bundles = [...(await objects.trustBundles(pod))];
    const anchors = (projection: object) =>
      trustAnchors(bundles, { path: "ca.pem", ...projection });
    expect(anchors({ name: "example.com:signer:1" })).toBe(first.cert);
    expect(anchors({ signerName: SIGNER, labelSelector: {} })).toBe(
      [first.cert, second.cert].sort().join(""),
    );
    expect(anchors({ signerName: SIGNER, labelSelector: { matchLabels: { live: "no" } } })).toBe(
      first.cert,
    );
    expect(anchors({ signerName: SIGNER, optional: true })).toBe("");
    expect(() => anchors({ name: "absent" })).toThrow('"absent" not found');
  });
});

describe("pod certificates", () => {
  const projection = (keyType = "ECDSAP256") => ({
    signerName: SIGNER,
    keyType,
    credentialBundlePath: "bundle.pem",
  });
  const condition = (type: string) => ({
    type,
    status: "True",
    reason: "Test",
    message: "why",
    lastTransitionTime: timestamp(Date.now()),
  });
  const requestsOf = async ({ metadata }: core.Pod) =>
    (
      await admin.list<Request>(
        { ...podCertificateRequests, namespace: NAMESPACE },
        { fieldSelector: `spec.podName=${metadata.name}` },
      )
    ).items;
  const setStatus = (request: Request, status: object, as = admin) =>
    as.update(
      {
        ...podCertificateRequests,
        namespace: NAMESPACE,
        name: request.metadata.name!,
        subresource: "status",
      },
      { ...request, status },
    );

  function issued(stub: string, hours = 24) {
    const notBefore = new Date(timestamp(Date.now()));
    const notAfter = new Date(notBefore.getTime() + hours * HOUR);
    const pem = encodePem("CERTIFICATE REQUEST", Buffer.from(stub, "base64"));
    return {
      conditions: [condition("Issued")],
      certificateChain: signCsr(
        pem,
        { keyUsages: [], extendedUsages: [], notBefore, notAfter },
        first,
      ),
      notBefore: timestamp(notBefore.getTime()),
      notAfter: timestamp(notAfter.getTime()),
      beginRefreshAt: timestamp(notBefore.getTime() + (hours * HOUR) / 2),
    };
  }

  async function requesting(name: string, keyType?: string) {
    const pod = await createPod(name, { podCertificate: projection(keyType) });
    const [clock, events] = [new SimulatedClock(Date.now()), [] as string[]];
    const manager = new PodCertificates({
      transport: kubelet,
      objects,
      nodeName: "n1",
      clock,
      warn: (_, reason) => events.push(reason),
    });
    const get = () => manager.get(pod, "v/0", projection(keyType));
    expect(await refusalOf(get())).toBe("credential bundle is not issued yet");
    return { pod, clock, events, manager, get, request: (await requestsOf(pod))[0]! };
  }

  test.each(["ECDSAP256", "ECDSAP521", "ED25519"])(
    "a pod gets a %s key with its certificate",
    async (keyType) => {
      const { get, request } = await requesting(keyType.toLowerCase(), keyType);
      await setStatus(request, issued(request.spec.stubPKCS10Request!));
      const { key, chain } = await until("it is issued", () => get().catch(() => undefined));
      expect(new X509Certificate(chain).checkPrivateKey(createPrivateKey(key))).toBe(true);
    },
  );

  test("the old certificate stays until its renewal is issued, and events report the delay", async () => {
    const { pod, clock, events, manager, get, request } = await requesting("renewing");
    await setStatus(request, issued(request.spec.stubPKCS10Request!));
    const old = await until("it is issued", () => get().catch(() => undefined));
    expect(Math.round((manager.nextRenewalTime(pod.metadata.uid!)! - clock.now()) / HOUR)).toBe(12);
    await clock.advance(25 * HOUR);
    expect([await get(), await get()]).toEqual([old, old]);
    expect(events).toEqual(["CertificateOverdueForRefresh", "CertificateExpired"]);
    const [renewal, ...others] = (await requestsOf(pod)).filter((r) => !r.status?.conditions);
    expect(others).toEqual([]);
    await setStatus(renewal!, issued(renewal!.spec.stubPKCS10Request!));
    await until("it is renewed", async () => (await get()).key !== old.key);
  });

  test("a signer can add to the empty status with a JSON patch", async () => {
    const { request } = await requesting("patched");
    const patch = Object.entries(issued(request.spec.stubPKCS10Request!)).map(([field, value]) => ({
      op: "add",
      path: `/status/${field}`,
      value,
    }));
    const path = `/apis/certificates.k8s.io/v1/namespaces/${NAMESPACE}/podcertificaterequests/${request.metadata.name}/status`;
    expect(
      (await server.call("PATCH", path, patch, "application/json-patch+json")).body,
    ).toMatchObject({
      status: { conditions: [{ type: "Issued" }] },
    });
  });

  test("a denial is final", async () => {
    const { pod, events, manager, get, request } = await requesting("denied");
    await setStatus(request, { conditions: [condition("Denied")] });
    await until("the denial", async () =>
      (await refusalOf(get())).includes('permanently denied: reason="Test" message="why"'),
    );
    expect([
      events,
      manager.nextRenewalTime(pod.metadata.uid!),
      (await requestsOf(pod)).length,
    ]).toEqual([["Denied"], undefined, 1]);
  });

  test("only a signer may issue, for the requested key and lifetime", async () => {
    const { request } = await requesting("signed");
    const stub = request.spec.stubPKCS10Request!;
    const other = (await generateStubCsr("ECDSAP256")).request.toString("base64");
    expect(await refusalOf(setStatus(request, issued(other)))).toContain(
      "was not issued to the requested public key",
    );
    expect(await refusalOf(setStatus(request, issued(stub, 25)))).toContain(
      "lifetime must be <= spec.maxExpirationSeconds (86400)",
    );
    expect(
      await refusalOf(setStatus(request, issued(stub), await userWith("writer", "get"))),
    ).toContain('is not permitted to "sign"');
    const signed = (await setStatus(
      request,
      issued(stub),
      await userWith("signer", "sign"),
    )) as Request;
    expect(await refusalOf(setStatus(signed, { conditions: [condition("Failed")] }))).toContain(
      "immutable after",
    );
  });

  test("a node may request only for its own pods, and from the signers that they name", async () => {
    const { request } = await requesting("own");
    const elsewhere = await createPod("elsewhere", { podCertificate: projection() }, "n2");
    const requestError = (spec: object) =>
      refusalOf(
        kubelet.create(
          { ...podCertificateRequests, namespace: NAMESPACE },
          { metadata: { generateName: "r-" }, spec: { ...request.spec, ...spec } },
        ),
      );
    expect(await requestError({})).toBe("accepted");
    expect(await requestError({ nodeName: "n2" })).toContain("not the requesting node");
    expect(await requestError({ podName: "elsewhere", podUID: elsewhere.metadata.uid })).toContain(
      "is not running on node",
    );
    expect(await requestError({ signerName: "example.com/other" })).toContain(
      "does not mount a podCertificate projected volume",
    );
    expect(await requestError({ serviceAccountUID: "x" })).toContain(
      "differs from the running service account",
    );
    expect(
      await refusalOf(kubelet.list({ ...podCertificateRequests, namespace: NAMESPACE })),
    ).toContain("with nodeName field selector");
  });

  test.each([
    [{ maxExpirationSeconds: 3599 }, "if provided, maxExpirationSeconds must be >= 3600"],
    [{ maxExpirationSeconds: 7_862_401 }, "if provided, maxExpirationSeconds must be <= 7862400"],
    [{ keyPath: "bundle.pem" }, "conflicting duplicate paths"],
    [{ keyPath: "../key" }, "must not contain '..'"],
    [{ userAnnotations: { plain: "" } }, "must be a domain-prefixed key"],
  ])("a projection with %j is refused", async (fields, reason) => {
    expect(
      await refusalOf(createPod("invalid", { podCertificate: { ...projection(), ...fields } })),
    ).toContain(reason);
  });

  test("controllers publish the API server's CA alone, and delete old requests", async () => {
    await requesting("forgotten");
    const signerName = "kubernetes.io/kube-apiserver-serving";
    const metadata = { name: "kubernetes.io:kube-apiserver-serving:old" };
    await admin.create(clusterTrustBundles, {
      metadata,
      spec: { signerName, trustBundle: second.cert },
    });
    const manager = new ControllerManager({
      transport: admin,
      kubernetesVersion: "1.37",
      rootCaPem: first.cert,
      clock: new SimulatedClock(Date.now() + HOUR),
      controllers: [
        "kube-apiserver-serving-clustertrustbundle-publisher-controller",
        "podcertificaterequest-cleaner-controller",
      ],
    });
    await using _ = { [Symbol.asyncDispose]: () => manager.stop() };
    await manager.start();
    const published = async () =>
      (
        await admin.list<certificatesV1.ClusterTrustBundle>(clusterTrustBundles, {
          fieldSelector: `spec.signerName=${signerName}`,
        })
      ).items;
    await until(
      "the CA is published",
      async () => (await published()).map((b) => b.spec.trustBundle).join() === first.cert,
    );
    expect((await published())[0]!.metadata.name).toMatch(
      /^kubernetes\.io:kube-apiserver-serving:[0-9a-f]{24}$/,
    );
    await until(
      "the requests are deleted",
      async () => (await admin.list(podCertificateRequests)).items.length === 0,
    );
  });
});

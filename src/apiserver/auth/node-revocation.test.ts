import { describe, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import type * as core from "../../api/gen/core/v1.ts";
import { removedNodesConfigMap, revokedBeforeKey } from "../../api/rules/node-join.ts";
import type { StatusError } from "../../api/status.ts";
import { issueCertificate } from "../../platform/crypto/certificate.ts";
import type { UserInfo } from "../model/request.ts";
import { WatchCache } from "../storage/watch-cache.ts";
import { NodeRevocation } from "./node-revocation.ts";

const kubelet = { name: "system:node:one", groups: ["system:nodes"] };
const agent = { name: "system:kubun-agent:one", groups: ["system:kubun-agents"] };

const CA_CREATED = "2030-01-01T00:00:00Z";
const JOINED = "2030-02-01T00:00:00Z";
const REJOINED = "2030-03-01T00:00:00Z";

const issuedAt = (time: string): string =>
  issueCertificate({ commonName: "a", notBefore: new Date(time), notAfter: new Date(time) }).cert;
const clientCas = issuedAt("2029-01-01T00:00:00Z") + issuedAt(CA_CREATED);
const firstCertificate = new X509Certificate(issuedAt(JOINED)).raw;

function setUp(initial?: Record<string, string>) {
  const configMaps = new WatchCache("configmaps");
  const revocation = new NodeRevocation(configMaps, clientCas);
  let revision = 0;
  function record(data: Record<string, string> | undefined): void {
    const { namespace, name } = removedNodesConfigMap;
    const object: core.ConfigMap = { metadata: { namespace, name }, data };
    configMaps.apply(`${namespace}/${name}`, ++revision, object, 0);
  }
  if (initial) record(initial);
  /** The status code with which a request is refused, or 200. */
  function codeOf(user: UserInfo, readResource?: string, certificate = firstCertificate): number {
    try {
      revocation.check(user, certificate, readResource);
      return 200;
    } catch (error) {
      return (error as StatusError).code;
    }
  }
  return { revocation, record, codeOf };
}

test("a node is served unless it is the one that left", () => {
  expect(setUp().codeOf(kubelet)).toBe(200);
  expect(setUp({ two: "", [revokedBeforeKey("two")]: REJOINED }).codeOf(kubelet)).toBe(200);
});

test("a user who is no node is not checked", () => {
  const { revocation } = setUp({ one: "" });
  expect(revocation.check({ name: "one", groups: [] }, firstCertificate, "pods")).toBeUndefined();
});

test("after a node has left, only its kubelet is served, for reads of nodes and pods", () => {
  const { codeOf } = setUp({ one: "" });
  const reads = ["nodes", "pods", "secrets", undefined];
  expect(reads.map((resource) => codeOf(kubelet, resource))).toEqual([200, 200, 403, 403]);
  expect(reads.map((resource) => codeOf(agent, resource))).toEqual([403, 403, 403, 403]);
});

describe("after a node has joined again", () => {
  const { codeOf } = setUp({ [revokedBeforeKey("one")]: REJOINED });

  test("its older certificates are rejected for every request", () => {
    expect([codeOf(kubelet), codeOf(kubelet, "pods"), codeOf(agent)]).toEqual([401, 401, 401]);
  });

  test.each([
    ["its new certificate", REJOINED],
    ["a control plane's certificate, which is as old as the CA,", CA_CREATED],
  ])("%s is accepted", (_, notBefore) => {
    expect(codeOf(kubelet, undefined, new X509Certificate(issuedAt(notBefore)).raw)).toBe(200);
  });
});

test("a long-running request ends when its node leaves or its certificate is revoked", () => {
  const { revocation, record } = setUp();
  const ended: string[] = [];
  const watch = (resource: string) =>
    revocation.check(kubelet, firstCertificate, resource)!(({ code }) => {
      ended.push(`${resource} ${code}`);
    });
  const stopWatchingSecrets = watch("secrets");
  watch("pods");
  record({ two: "" });
  expect(ended).toEqual([]);
  record({ one: "" });
  expect(ended).toEqual(["secrets 403"]);
  stopWatchingSecrets();
  record({ [revokedBeforeKey("one")]: REJOINED });
  expect(ended).toEqual(["secrets 403", "pods 401"]);
});

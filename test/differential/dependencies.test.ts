// kube-apiserver gets the KMS plugin, the issuer and the expected results that kubun gets in
// test/dependencies.
//
// @needs time
// @slow-peers upstream
import { describe, setDefaultTimeout, test } from "bun:test";
import { exhaustive, lacks } from "../../src/testing/needs.ts";
import { serveUpstream } from "../dependencies/api-servers.ts";
import { runCases } from "../dependencies/cases.ts";
import { checkIssuerRules, issuerRow } from "../dependencies/issuer.ts";
import { checkKmsRules, kmsRow } from "../dependencies/kms.ts";
import { upstreamProgram } from "./setup.ts";

setDefaultTimeout(900_000);

describe.skipIf(lacks(exhaustive, "etcd", upstreamProgram("kube-apiserver")))(
  "kube-apiserver has kubun's results",
  () => {
    test("with a KMS plugin that is late, down, hanging or has new keys", () =>
      runCases(kmsRow(serveUpstream)));
    test("with an issuer that is late, down, hanging or has new keys", () =>
      runCases(issuerRow(serveUpstream)));
    test("for unusual tokens, and reloads of issuers", () => checkIssuerRules(serveUpstream));
    test("for faulty KMS plugins, and their reloads", () => checkKmsRules(serveUpstream));
  },
);

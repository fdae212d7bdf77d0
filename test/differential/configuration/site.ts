// What both API servers share: keys, etcd, and the flags that every start needs.
import { generateKeyPairSync, type KeyObject } from "node:crypto";
import { testPki } from "../../../src/testing/certificates.ts";
import { Fixture } from "../../dependencies/cases.ts";

/** An object or a text with line breaks stands for a file with that content. */
export type Flags = Readonly<Record<string, string | number | boolean | object>>;

export const ISSUER = "https://kubernetes.default.svc";

export class Site extends Fixture {
  readonly pki = testPki();
  readonly proxyPki = testPki();
  readonly admin = this.pki.issue("admin", "system:masters");
  readonly signingKey: KeyObject = generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey;
  readonly signingKeyPem = String(this.signingKey.export({ type: "sec1", format: "pem" }));
  #files = 0;

  /** The flags of a server that needs nothing but etcd. */
  baseFlags(etcd: string, port: number): Flags {
    return {
      "etcd-servers": `http://${etcd}`,
      "bind-address": "127.0.0.1",
      "advertise-address": "192.0.2.1",
      "secure-port": port,
      "tls-cert-file": this.admin.cert,
      "tls-private-key-file": this.admin.key,
      "client-ca-file": this.pki.ca,
      "service-account-issuer": ISSUER,
      "service-account-signing-key-file": this.signingKeyPem,
      "service-account-key-file": this.signingKeyPem,
      "service-cluster-ip-range": "10.96.0.0/16",
    };
  }

  /** Writes a file with a new name, and returns its path. */
  newFile(content: string | object): string {
    return this.file(`file-${this.#files++}`, content);
  }

  /** Writes the flags' files, and returns each flag as NAME=VALUE. */
  argumentsOf(flags: Flags): string[] {
    return Object.entries(flags).map(([name, value]) => {
      const isFile = typeof value === "object" || String(value).includes("\n");
      return `${name}=${isFile ? this.newFile(value as string | object) : value}`;
    });
  }

  /** Writes the kubeconfig of a webhook, and returns its path. */
  kubeconfig(server: string): string {
    const cluster = { server, "certificate-authority-data": btoa(this.pki.ca) };
    return this.newFile({
      clusters: [{ name: "webhook", cluster }],
      contexts: [{ name: "webhook", context: { cluster: "webhook" } }],
      "current-context": "webhook",
    });
  }
}

export const configOf = (kind: string, fields: object): object => ({
  apiVersion: kind === "Policy" ? "audit.k8s.io/v1" : "apiserver.config.k8s.io/v1",
  kind,
  ...fields,
});

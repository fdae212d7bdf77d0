// `kubeadm certs` and `kubeadm kubeconfig`.
import { generateKeyPairSync } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { formatTime } from "../../api/codec/time.ts";
import { encodeYaml } from "../../api/codec/yaml.ts";
import { parseDocuments } from "../../api/config/documents.ts";
import { loadKubeconfig, readKubeconfig } from "../../client/kubeconfig.ts";
import { expiryOf, findKeyPair } from "../../cluster/certificates/pki.ts";
import { issueCertificate } from "../../platform/crypto/certificate.ts";
import { readText } from "../../platform/files.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { formatColumns } from "../../platform/text-table.ts";
import { duration, list, text, UsageError } from "../model/flags.ts";
import { printLine } from "../model/stand-in.ts";
import {
  commonFlags,
  formatRemaining,
  OUTPUT_API_VERSION,
  outputFlag,
  printObject,
  subcommand,
} from "./subcommand.ts";

/** Each certificate's name, and that of its CA. */
const CERTIFICATES: Readonly<Record<string, string>> = {
  "admin.conf": "ca",
  apiserver: "ca",
  "apiserver-etcd-client": "etcd-ca",
  "apiserver-kubelet-client": "ca",
  "controller-manager.conf": "ca",
  "etcd-healthcheck-client": "etcd-ca",
  "etcd-peer": "etcd-ca",
  "etcd-server": "etcd-ca",
  "front-proxy-client": "front-proxy-ca",
  "scheduler.conf": "ca",
  "super-admin.conf": "ca",
};

const pkiFile = (kubernetesDir: string, name: string, extension: string): string =>
  join(kubernetesDir, "pki", `${name.replace(/^etcd-/, "etcd/")}.${extension}`);

async function readCertificate(kubernetesDir: string, name: string): Promise<string | undefined> {
  if (!name.endsWith(".conf")) return readText(pkiFile(kubernetesDir, name, "crt"));
  const file = join(kubernetesDir, name);
  return existsSync(file) ? (await loadKubeconfig(file)).cert : undefined;
}

interface Expiration {
  name: string;
  expirationDate: string | null;
  /** In seconds. */
  residualTime: number;
  externallyManaged: boolean;
  caName?: string;
  missing: boolean;
}

async function expirationOf(kubernetesDir: string, name: string): Promise<Expiration> {
  const caName = CERTIFICATES[name];
  const certificate = await readCertificate(kubernetesDir, name);
  if (certificate === undefined)
    return { name, expirationDate: null, residualTime: 0, externallyManaged: false, missing: true };
  const expiry = expiryOf(certificate);
  return {
    name,
    expirationDate: formatTime(expiry / 1000),
    residualTime: Math.floor((expiry - Date.now()) / 1000),
    externallyManaged: !existsSync(pkiFile(kubernetesDir, caName ?? name, "key")),
    ...(caName && { caName }),
    missing: false,
  };
}

/** "Jan 01, 2028 00:13 UTC" */
function formatDate(date: string): string {
  const [, day, month, year, time] = new Date(date).toUTCString().split(" ");
  return `${month} ${day}, ${year} ${time!.slice(0, 5)} UTC`;
}

function printExpirations(header: string[], expirations: readonly Expiration[]): void {
  const rows = expirations.map(
    ({ name, expirationDate, residualTime, caName, externallyManaged }) =>
      expirationDate === null
        ? header.map((_, column) => (column === 0 ? `!MISSING! ${name}` : ""))
        : [
            name,
            formatDate(expirationDate),
            formatRemaining(residualTime * 1000),
            ...(caName ? [caName] : []),
            externallyManaged ? "yes" : "no",
          ],
  );
  printLine(formatColumns([header, ...rows]));
}

const checkExpiration = subcommand({
  names: ["certs check-expiration"],
  flags: {
    ...commonFlags,
    config: text("FILE", "", "has no effect: the certificates are in /etc/kubernetes"),
    output: outputFlag,
  },
  async run({ output }, _, kubernetesDir) {
    const check = (names: Iterable<string>): Promise<Expiration[]> =>
      Promise.all(Array.from(names, (name) => expirationOf(kubernetesDir, name)));
    const certificates = await check(Object.keys(CERTIFICATES));
    const certificateAuthorities = await check(new Set(Object.values(CERTIFICATES)));
    if (output !== "text") {
      const type = { kind: "CertificateExpirationInfo", apiVersion: OUTPUT_API_VERSION };
      return printObject({ ...type, certificates, certificateAuthorities }, output);
    }
    const times = ["EXPIRES", "RESIDUAL TIME"];
    printExpirations(
      ["CERTIFICATE", ...times, "CERTIFICATE AUTHORITY", "EXTERNALLY MANAGED"],
      certificates,
    );
    printLine("");
    printExpirations(
      ["CERTIFICATE AUTHORITY", ...times, "EXTERNALLY MANAGED"],
      certificateAuthorities,
    );
  },
});

interface ClusterConfiguration {
  kind?: string;
  clusterName?: string;
  controlPlaneEndpoint?: string;
}

/** The cluster's name and address: from a ClusterConfiguration, or else as in admin.conf. */
async function clusterOf(
  kubernetesDir: string,
  configFile: string,
): Promise<{ name: string; server: string }> {
  const adminConf = join(kubernetesDir, "admin.conf");
  const { clusters } = await readKubeconfig(readTextFile(adminConf), adminConf);
  const own = { name: clusters![0]!.name, server: clusters![0]!.cluster.server! };
  if (configFile === "") return own;
  const documents = parseDocuments(readTextFile(configFile)) as (ClusterConfiguration | null)[];
  const config = documents.find((document) => document?.kind === "ClusterConfiguration");
  const endpoint = config?.controlPlaneEndpoint?.replace(/(?<!:\d+)$/, ":6443");
  return {
    name: config?.clusterName ?? "kubernetes",
    server: endpoint ? `https://${endpoint}` : own.server,
  };
}

const base64 = (text: string): string => Buffer.from(text).toString("base64");

const kubeconfigUser = subcommand({
  names: ["kubeconfig user"],
  flags: {
    v: commonFlags.v,
    config: text("FILE", "", "a ClusterConfiguration with the cluster's name and address"),
    "client-name": text("NAME", "", "the user's name"),
    org: list("GROUPS", [], "the user's groups"),
    token: text("TOKEN", "", "authenticate with this token instead of a certificate"),
    "validity-period": duration(365 * 86_400_000, "how long the certificate is valid"),
  },
  async run(flags, _, kubernetesDir) {
    const name = flags["client-name"];
    if (name === "") throw new UsageError('required flag(s) "client-name" not set');
    const { name: cluster, server } = await clusterOf(kubernetesDir, flags.config);
    const caBundle = readTextFile(pkiFile(kubernetesDir, "ca", "crt"));

    const certificateLogin = (): object => {
      const ca = findKeyPair(caBundle, readTextFile(pkiFile(kubernetesDir, "ca", "key")));
      if (!ca) throw new Error(`ca.key does not match ca.crt in ${join(kubernetesDir, "pki")}`);
      const spec = {
        commonName: name,
        organizations: flags.org,
        usages: ["clientAuth"] as const,
        // As kubeadm does, for a server whose clock is behind.
        notBefore: new Date(Date.now() - 300_000),
        notAfter: new Date(Date.now() + flags["validity-period"]),
      };
      const keys = generateKeyPairSync("rsa", { modulusLength: 2048 });
      const { cert, key } = issueCertificate(spec, ca, keys);
      return { "client-certificate-data": base64(cert), "client-key-data": base64(key) };
    };

    const context = `${name}@${cluster}`;
    printLine(
      encodeYaml({
        apiVersion: "v1",
        kind: "Config",
        clusters: [
          { name: cluster, cluster: { server, "certificate-authority-data": base64(caBundle) } },
        ],
        users: [{ name, user: flags.token ? { token: flags.token } : certificateLogin() }],
        contexts: [{ name: context, context: { cluster, user: name } }],
        "current-context": context,
      }),
    );
  },
});

export const certificateCommands = [checkExpiration, kubeconfigUser];

// `kubeadm certs` and `kubeadm kubeconfig`.
import { generateKeyPairSync, X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { formatTime } from "../../../api/codec/time.ts";
import { encodeYaml } from "../../../api/codec/yaml.ts";
import { parseDocuments } from "../../../api/config/documents.ts";
import { loadKubeconfig, readKubeconfig } from "../../../client/kubeconfig.ts";
import { expiryOf } from "../../../cluster/credentials/pki.ts";
import {
  issueCertificate,
  type KeyPair,
  renewCertificate,
} from "../../../platform/crypto/certificate.ts";
import { findKeyPair } from "../../../platform/crypto/key-pair.ts";
import { readText, writeDurable } from "../../../platform/files.ts";
import { readTextFile } from "../../../platform/text-file.ts";
import { formatColumns } from "../../../platform/text-table.ts";
import { duration, list, text, UsageError } from "../../model/flags.ts";
import { printLine } from "../../model/stand-in.ts";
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
  const documents = parseDocuments(readTextFile(configFile), {
    allowDuplicates: true,
  }) as (ClusterConfiguration | null)[];
  const config = documents.find((document) => document?.kind === "ClusterConfiguration");
  const endpoint = config?.controlPlaneEndpoint?.replace(/(?<!:\d+)$/, ":6443");
  return {
    name: config?.clusterName ?? "kubernetes",
    server: endpoint ? `https://${endpoint}` : own.server,
  };
}

const base64 = (text: string): string => Buffer.from(text).toString("base64");

const loginOf = ({ cert, key }: KeyPair): object => ({
  "client-certificate-data": base64(cert),
  "client-key-data": base64(key),
});

const YEAR = 365 * 86_400_000;

const validFor = (milliseconds: number): { notBefore: Date; notAfter: Date } => ({
  // As kubeadm does, for a server whose clock is behind.
  notBefore: new Date(Date.now() - 300_000),
  notAfter: new Date(Date.now() + milliseconds),
});

function readCa(kubernetesDir: string, name: string): KeyPair {
  const certFile = pkiFile(kubernetesDir, name, "crt");
  const keyFile = pkiFile(kubernetesDir, name, "key");
  const ca = findKeyPair(readTextFile(certFile), readTextFile(keyFile));
  if (!ca) throw new Error(`${keyFile} does not match ${certFile}`);
  return ca;
}

async function writeCertificate(kubernetesDir: string, name: string, pair: KeyPair): Promise<void> {
  if (!name.endsWith(".conf")) {
    writeDurable(pkiFile(kubernetesDir, name, "key"), pair.key, 0o600);
    writeDurable(pkiFile(kubernetesDir, name, "crt"), pair.cert, 0o644);
    return;
  }
  const file = join(kubernetesDir, name);
  const config = await readKubeconfig(readTextFile(file), file);
  const current = config.contexts?.find((each) => each.name === config["current-context"]);
  const users = config.users?.map((each) =>
    each.name === current?.context.user ? { ...each, user: loginOf(pair) } : each,
  );
  writeDurable(file, encodeYaml({ apiVersion: "v1", kind: "Config", ...config, users }), 0o600);
}

/** Returns the line to print. */
async function renewOne(kubernetesDir: string, name: string): Promise<string> {
  const caName = CERTIFICATES[name]!;
  const cert = await readCertificate(kubernetesDir, name);
  if (cert === undefined) return `MISSING! certificate ${name}`;
  if (!existsSync(pkiFile(kubernetesDir, caName, "key")))
    return `Detected external ${caName}, certificate ${name} can't be renewed`;
  const { modulusLength } = new X509Certificate(cert).publicKey.asymmetricKeyDetails ?? {};
  const keys = modulusLength ? generateKeyPairSync("rsa", { modulusLength }) : undefined;
  const pair = renewCertificate(cert, validFor(YEAR), readCa(kubernetesDir, caName), keys);
  await writeCertificate(kubernetesDir, name, pair);
  return `certificate ${name} renewed`;
}

const renew = subcommand({
  names: ["certs renew"],
  usage: "NAME|all",
  flags: {
    ...commonFlags,
    config: text("FILE", "", "has no effect: a certificate keeps its names, and lasts a year"),
  },
  async run(_, [chosen], kubernetesDir) {
    const known = Object.keys(CERTIFICATES);
    const names = known.filter((name) => chosen === "all" || chosen === name);
    if (names.length === 0)
      throw new UsageError(`invalid subcommand "${chosen}": choose all, ${known.join(", ")}`);
    for (const name of names) printLine(await renewOne(kubernetesDir, name));
    if (chosen === "all")
      printLine(
        "\nDone renewing certificates. Restart kube-apiserver, kube-controller-manager, kube-scheduler and etcd, so that they use them.",
      );
  },
});

const kubeconfigUser = subcommand({
  names: ["kubeconfig user"],
  flags: {
    v: commonFlags.v,
    config: text("FILE", "", "a ClusterConfiguration with the cluster's name and address"),
    "client-name": text("NAME", "", "the user's name"),
    org: list("GROUPS", [], "the user's groups"),
    token: text("TOKEN", "", "authenticate with this token instead of a certificate"),
    "validity-period": duration(YEAR, "how long the certificate is valid"),
  },
  async run(flags, _, kubernetesDir) {
    const name = flags["client-name"];
    if (name === "") throw new UsageError('required flag(s) "client-name" not set');
    const { name: cluster, server } = await clusterOf(kubernetesDir, flags.config);
    const caBundle = readTextFile(pkiFile(kubernetesDir, "ca", "crt"));

    const certificateLogin = (): object => {
      const spec = {
        commonName: name,
        organizations: flags.org,
        usages: ["clientAuth"] as const,
        ...validFor(flags["validity-period"]),
      };
      const keys = generateKeyPairSync("rsa", { modulusLength: 2048 });
      return loginOf(issueCertificate(spec, readCa(kubernetesDir, "ca"), keys));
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

export const certificateCommands = [checkExpiration, renew, kubeconfigUser];

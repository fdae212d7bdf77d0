// The files of /etc/kubernetes that kind and users' scripts read from a node.
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { encodeYaml } from "../../../api/codec/yaml.ts";
import { writeDurable } from "../../../platform/files.ts";
import { dataDir } from "./service.ts";

export const ADMIN_CONF = "/etc/kubernetes/admin.conf";
export const pkiFile = (name: string): string => join("/etc/kubernetes/pki", name);

/** By their names in the data directory. */
const pkiFiles: readonly string[] = [
  "sa.key",
  "sa.pub",
  ...["ca", "front-proxy/ca", "etcd/ca", "apiserver", "apiserver-kubelet-client"].flatMap((name) => [`${name}.crt`, `${name}.key`]),
];

export function writePkiFile(name: string, content: string): void {
  mkdirSync(dirname(pkiFile(name)), { recursive: true });
  writeDurable(pkiFile(name), content, name.endsWith(".key") ? 0o600 : 0o644);
}

/** They are copies, because a link would lead nowhere in a pod that mounts the directory. */
export function copyPki(): void {
  for (const name of pkiFiles) {
    const source = dataDir.file("pki", name);
    if (existsSync(source)) writePkiFile(name.replace("front-proxy/", "front-proxy-"), readFileSync(source, "utf8"));
  }
}

export function writeAdminConf(name: string, server: string): void {
  const base64 = (file: string): string => readFileSync(dataDir.file("pki", file), "base64");
  const user = "kubernetes-admin";
  const context = `${user}@${name}`;
  const config = encodeYaml({
    apiVersion: "v1",
    kind: "Config",
    clusters: [{ name, cluster: { server, "certificate-authority-data": base64("ca.crt") } }],
    users: [{ name: user, user: { "client-certificate-data": base64("admin.crt"), "client-key-data": base64("admin.key") } }],
    contexts: [{ name: context, context: { cluster: name, user } }],
    "current-context": context,
  });
  for (const file of [ADMIN_CONF, "/etc/kubernetes/super-admin.conf"]) writeDurable(file, config, 0o600);
}

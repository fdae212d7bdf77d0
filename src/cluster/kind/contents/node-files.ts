// The files of /etc/kubernetes that kind and users' scripts read from a node.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { encodeYaml } from "../../../api/codec/yaml.ts";
import type { DataDir } from "../../model/data-dir.ts";

export interface NodeFile {
  path: string;
  text: string;
  mode: number;
}

export const ADMIN_CONF = "/etc/kubernetes/admin.conf";
export const pkiFile = (name: string): string => join("/etc/kubernetes/pki", name);

export const pkiNodeFile = (name: string, text: string): NodeFile => ({
  path: pkiFile(name),
  text,
  mode: name.endsWith(".key") ? 0o600 : 0o644,
});

/** By their names in the data directory. */
const pkiNames: readonly string[] = [
  "sa.key",
  "sa.pub",
  ...["ca", "front-proxy/ca", "etcd/ca", "apiserver", "apiserver-kubelet-client"].flatMap(
    (name) => [`${name}.crt`, `${name}.key`],
  ),
];

/**
 * A control plane node's keys. They are copies, because a link would lead nowhere in a pod that
 * mounts the directory.
 */
export const pkiFiles = (dir: DataDir): NodeFile[] =>
  pkiNames
    .filter((name) => existsSync(dir.file("pki", name)))
    .map((name) =>
      pkiNodeFile(
        name.replace("front-proxy/", "front-proxy-"),
        readFileSync(dir.file("pki", name), "utf8"),
      ),
    );

export function adminConfFiles(dir: DataDir, name: string, server: string): NodeFile[] {
  const base64 = (file: string): string => readFileSync(dir.file("pki", file), "base64");
  const user = "kubernetes-admin";
  const context = `${user}@${name}`;
  const text = encodeYaml({
    apiVersion: "v1",
    kind: "Config",
    clusters: [{ name, cluster: { server, "certificate-authority-data": base64("ca.crt") } }],
    users: [
      {
        name: user,
        user: {
          "client-certificate-data": base64("admin.crt"),
          "client-key-data": base64("admin.key"),
        },
      },
    ],
    contexts: [{ name: context, context: { cluster: name, user } }],
    "current-context": context,
  });
  return [ADMIN_CONF, "/etc/kubernetes/super-admin.conf"].map((path) => ({
    path,
    text,
    mode: 0o600,
  }));
}

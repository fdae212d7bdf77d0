// Edits an existing kubeconfig in place, preserving comments, other clusters and settings.

import { X509Certificate } from "node:crypto";
import type { Document, YAMLMap, YAMLSeq } from "../../../api/config/syntax-tree.ts";
import { UsageError } from "../../../api/options/usage-error.ts";
import { caHashesOf, isOwnCa } from "../tokens/text.ts";

/** A cluster's endpoint and one user's credentials. */
export interface ClusterAccess {
  /** The name of the cluster, user and context entries. */
  name: string;
  server: string;
  caPem: string;
  /** See `ClusterConfig.formerCas`. */
  formerCas?: readonly string[] | undefined;
  /**
   * The ID of a restored cluster, which distinguishes its entries from those of the original with
   * the same CA.
   */
  restoredClusterId?: string | undefined;
  certPem: string;
  keyPem: string;
}

export type Identity = Pick<ClusterAccess, "caPem" | "formerCas" | "restoredClusterId">;
export type Credentials = Identity & Pick<ClusterAccess, "certPem" | "keyPem">;

const RESTORED_EXTENSION = "kubun.dev/restored";

export const restoredClusterExtension = (id: string): object => ({
  name: RESTORED_EXTENSION,
  extension: { id },
});

const base64 = (text: string) => Buffer.from(text).toString("base64");

type Yaml = typeof import("../../../api/config/syntax-tree.ts");
type Kind = "cluster" | "user" | "context";

/** The clusters, users and contexts of a kubeconfig. */
export class KubeconfigDocument {
  readonly #document: Document;
  readonly #json: boolean;
  readonly #yaml: Yaml;
  #restoreRepeatedKeys: () => void;

  private constructor(document: Document, json: boolean, yaml: Yaml) {
    this.#document = document;
    this.#json = json;
    this.#yaml = yaml;
    this.#restoreRepeatedKeys = yaml.hideRepeatedKeys(document);
  }

  static async read(file: string, text: string): Promise<KubeconfigDocument> {
    const yaml = await import("../../../api/config/syntax-tree.ts");
    const { document, error } = yaml.parseTree(text, "preserving");
    const invalidFileError = (why: string) =>
      new UsageError(
        `${file} is not a kubeconfig, and was not changed: ${why}; correct it, or choose another file`,
      );
    if (error) throw invalidFileError(`line ${error.line}: ${error.message}`);
    if (document.contents && !yaml.isMap(document.contents))
      throw invalidFileError("its top level is not a mapping");
    return new KubeconfigDocument(document, text.trimStart().startsWith("{"), yaml);
  }

  /**
   * Updates this cluster's entries under any name, since users rename them.
   */
  refresh(access: ClusterAccess): void {
    for (const cluster of this.#clustersOf(access))
      cluster.setIn(["cluster", "server"], access.server);
    this.updateCertificates(access);
  }

  /**
   * Replaces earlier certificates of this user and of the CA, and nothing else. Returns whether the
   * file has any.
   */
  updateCertificates(access: Credentials): boolean {
    const users = this.#usersOf(access);
    for (const user of users) this.#setCredentials(user, access);
    const clusters = access.formerCas ? this.#clustersOf(access) : [];
    for (const cluster of clusters)
      cluster.setIn(["cluster", "certificate-authority-data"], base64(access.caPem));
    return users.length + clusters.length > 0;
  }

  has(identity: Identity): boolean {
    return this.#clustersOf(identity).length > 0;
  }

  /** The name of the context that `add` wrote, which the user may have changed. */
  contextOf(name: string): string | undefined {
    return this.#contextsOf(name)[0]?.get("name") as string | undefined;
  }

  /** The server of the cluster entry with this name. */
  serverOf(name: string): unknown {
    return this.#list("cluster")
      .find((c) => c.get("name") === name)
      ?.getIn(["cluster", "server"]);
  }

  /**
   * Adds or updates the cluster, user and context, and sets current-context. A context that the
   * user has renamed is reused.
   */
  add(access: ClusterAccess): void {
    const { name } = access;
    const cluster = this.#ensureEntry("cluster", name);
    cluster.setIn(["cluster", "server"], access.server);
    cluster.setIn(["cluster", "certificate-authority-data"], base64(access.caPem));
    if (access.restoredClusterId)
      cluster.setIn(
        ["cluster", "extensions"],
        this.#document.createNode([restoredClusterExtension(access.restoredClusterId)]),
      );
    else if (this.#restoredClusterIdOf(cluster)) cluster.deleteIn(["cluster", "extensions"]);
    this.#setCredentials(this.#ensureEntry("user", name), access);
    const matching = this.#contextsOf(name);
    const context =
      matching.find((c) => c.get("name") === name) ??
      matching[0] ??
      this.#ensureEntry("context", name);
    context.setIn(["context", "cluster"], name);
    context.setIn(["context", "user"], name);
    this.#document.set("current-context", context.get("name"));
  }

  /** Removes the cluster with this CA, its contexts, and users that no other context refers to. */
  remove(identity: Identity): void {
    const clusters = new Set(this.#clustersOf(identity).map((c) => c.get("name")));
    const contexts = this.#list("context").filter((c) =>
      clusters.has(c.getIn(["context", "cluster"])),
    );
    const names = new Set(contexts.map((c) => c.get("name")));
    const others = this.#list("context").filter((c) => !names.has(c.get("name")));
    const used = new Set(others.map((c) => c.getIn(["context", "user"])));
    const users = new Set(
      contexts.map((c) => c.getIn(["context", "user"])).filter((user) => !used.has(user)),
    );
    this.#drop("cluster", clusters);
    this.#drop("context", names);
    this.#drop("user", users);
    if (names.has(this.#document.get("current-context"))) this.#document.set("current-context", "");
  }

  text(): string {
    if (this.#json) return `${JSON.stringify(this.#document, null, 2)}\n`;
    this.#restoreRepeatedKeys();
    // As kubectl writes them: lists are not indented, and long lines stay whole.
    const text = this.#document.toString({
      lineWidth: 0,
      indentSeq: false,
      flowCollectionPadding: false,
    });
    this.#restoreRepeatedKeys = this.#yaml.hideRepeatedKeys(this.#document);
    return text;
  }

  #list(kind: Kind): YAMLMap[] {
    const list = this.#document.get(`${kind}s`);
    return this.#yaml.isSeq(list)
      ? list.items.filter((item): item is YAMLMap => this.#yaml.isMap(item))
      : [];
  }

  #ensureEntry(kind: Kind, name: string): YAMLMap {
    const found = this.#list(kind).find((entry) => entry.get("name") === name);
    if (found) return found;
    const created = this.#document.createNode({ name, [kind]: {} }) as YAMLMap;
    // kubectl writes `null` for a list without entries.
    if (!this.#yaml.isSeq(this.#document.get(`${kind}s`)))
      this.#document.set(`${kind}s`, this.#document.createNode([]));
    const list = this.#document.get(`${kind}s`) as YAMLSeq;
    list.flow = false;
    list.add(created);
    return created;
  }

  #drop(kind: Kind, names: ReadonlySet<unknown>): void {
    const list = this.#document.get(`${kind}s`);
    if (this.#yaml.isSeq(list))
      list.items = list.items.filter(
        (entry) => !(this.#yaml.isMap(entry) && names.has(entry.get("name"))),
      );
  }

  #contextsOf(name: string): YAMLMap[] {
    return this.#list("context").filter(
      (c) => c.getIn(["context", "cluster"]) === name && c.getIn(["context", "user"]) === name,
    );
  }

  #clustersOf(identity: Identity): YAMLMap[] {
    const hasCa = (c: YAMLMap) =>
      isCaOf(identity, String(c.getIn(["cluster", "certificate-authority-data"])));
    return this.#list("cluster").filter(
      (c) => hasCa(c) && this.#restoredClusterIdOf(c) === identity.restoredClusterId,
    );
  }

  #restoredClusterIdOf(cluster: YAMLMap): unknown {
    const extensions = cluster.getIn(["cluster", "extensions"]);
    const all = this.#yaml.isSeq(extensions)
      ? extensions.items.filter((item): item is YAMLMap => this.#yaml.isMap(item))
      : [];
    return all.find((e) => e.get("name") === RESTORED_EXTENSION)?.getIn(["extension", "id"]);
  }

  /** Users of this cluster's contexts whose certificate has the same subject. */
  #usersOf({ certPem, ...identity }: Credentials): YAMLMap[] {
    const clusters = new Set(this.#clustersOf(identity).map((c) => c.get("name")));
    const contexts = this.#list("context").filter((c) =>
      clusters.has(c.getIn(["context", "cluster"])),
    );
    const names = new Set(contexts.map((c) => c.getIn(["context", "user"])));
    const { subject } = new X509Certificate(certPem);
    return this.#list("user").filter((user) => {
      const data = user.getIn(["user", "client-certificate-data"]);
      return names.has(user.get("name")) && typeof data === "string" && subjectOf(data) === subject;
    });
  }

  #setCredentials(user: YAMLMap, { certPem, keyPem }: Credentials): void {
    user.setIn(["user", "client-certificate-data"], base64(certPem));
    user.setIn(["user", "client-key-data"], base64(keyPem));
  }
}

/** Whether a `certificate-authority-data` has this cluster's CAs, and no others. */
function isCaOf({ caPem, formerCas }: Identity, data: string): boolean {
  if (!formerCas) return data === base64(caPem);
  try {
    const hashes = caHashesOf(atob(data));
    return hashes.length > 0 && hashes.every((hash) => isOwnCa(hash, caPem, formerCas));
  } catch {
    // A damaged entry is left unchanged.
    return false;
  }
}

function subjectOf(data: string): string | undefined {
  try {
    return new X509Certificate(Buffer.from(data, "base64")).subject;
  } catch {
    // Leave an unparsable certificate alone.
    return undefined;
  }
}

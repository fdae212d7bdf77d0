// Records the credentials with which each image was pulled, so that a pod uses a private image only
// if it could have pulled it. The behavior and the files are those of upstream's
// KubeletEnsureSecretPulledImages (KEP-2535).

import { hash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, rmdirSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { timestamp } from "../../api/rules/time.ts";
import { readJson, readText, writeAtomic } from "../../platform/files.ts";
import { scanDirectorySync } from "../../platform/scan.ts";

/** A Secret that a registry has accepted. */
export interface ImagePullSecret {
  uid: string;
  namespace: string;
  name: string;
  /** The hash of the credential that the Secret held when it was recorded. */
  credentialHash: string;
}

interface Access {
  /** The image was pulled without a Secret, so all pods on the node may use it. */
  nodePodsAccessible?: boolean;
  kubernetesSecrets?: ImagePullSecret[];
}

interface PulledRecord {
  kind: "ImagePulledRecord";
  apiVersion: string;
  lastUpdatedTime: string;
  /** The image as the runtime names it. */
  imageRef: string;
  /** By repository, without tag and digest. */
  credentialMapping?: Record<string, Access>;
}

const API_VERSION = "kubelet.config.k8s.io/v1beta1";
/** Once a record lists this many Secrets for a repository, only an actual pull adds more. */
const MAX_SECRETS = 100;

const fileName = (key: string) => `sha256-${hash("sha256", key)}`;

function write(directory: string, key: string, record: object): void {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  writeAtomic(join(directory, fileName(key)), JSON.stringify(record), 0o600);
}

/** Removes a record, and its directories if they are then empty. */
function remove(directory: string, name: string): void {
  rmSync(join(directory, name), { force: true });
  for (const dir of [directory, dirname(directory)]) {
    if (!existsSync(dir) || readdirSync(dir).length > 0) return;
    rmdirSync(dir);
  }
}

const emptyRecord = (imageRef: string): PulledRecord => ({
  kind: "ImagePulledRecord",
  apiVersion: API_VERSION,
  lastUpdatedTime: "",
  imageRef,
});

const isSameSecret = (a: ImagePullSecret, b: ImagePullSecret) =>
  a.uid === b.uid && a.namespace === b.namespace && a.name === b.name;

/** The directory of the records, relative to the kubelet's root. The name is upstream's. */
export const IMAGE_MANAGER_DIR = "image_manager";

export interface VerificationSettings {
  readonly imagePullCredentialsVerificationPolicy?: string;
  readonly preloadedImagesVerificationAllowlist?: readonly string[];
}

/** Whether every pod may use an image that the kubelet did not pull. */
function isExempt(settings: VerificationSettings, image: string, repository: string): boolean {
  const {
    imagePullCredentialsVerificationPolicy: policy,
    preloadedImagesVerificationAllowlist: allowlist,
  } = settings;
  if (policy !== "NeverVerifyAllowlistedImages") return policy !== "AlwaysVerify";
  const names = [repository, image.replace(/(:[^:/@]*)?(@.*)?$/, "")];
  return names.some((name) =>
    allowlist?.some((entry) =>
      entry.endsWith("/*") ? name.startsWith(entry.slice(0, -1)) : name === entry,
    ),
  );
}

export class PullRecords {
  readonly #settings: VerificationSettings;
  readonly #pullingDir: string;
  readonly #pulledDir: string;
  /** The number of pulls in progress for each image. */
  readonly #running = new Map<string, number>();

  /** @param dir the kubelet's "image_manager" directory, which is created on the first pull */
  constructor(dir: string, settings: VerificationSettings = {}) {
    this.#settings = settings;
    this.#pullingDir = join(dir, "pulling");
    this.#pulledDir = join(dir, "pulled");
  }

  /**
   * Records the intent before a pull, so that the image counts as pulled even if the kubelet
   * crashes.
   */
  recordPullIntent(image: string): void {
    this.#running.set(image, (this.#running.get(image) ?? 0) + 1);
    write(this.#pullingDir, image, { kind: "ImagePullIntent", apiVersion: API_VERSION, image });
  }

  /** Lists the images whose pull an earlier kubelet has not seen to its end. */
  interruptedPulls(): string[] {
    const images = scanDirectorySync(
      this.#pullingDir,
      (_, file) => /"image":"([^"]+)"/.exec(readText(file) ?? "")?.[1],
    );
    return images.filter((image) => !this.#running.has(image));
  }

  /** Records that an image may have been pulled, with unknown credentials. */
  recordInterruptedPull(image: string, repository: string, ref: string): void {
    if (this.#record(ref) === undefined)
      write(this.#pulledDir, ref, { ...emptyRecord(ref), lastUpdatedTime: timestamp(Date.now()) });
    else this.#grant(repository, ref, {});
    if (!this.#running.has(image)) remove(this.#pullingDir, fileName(image));
  }

  /** Records the result of a pull: the image `ref` and the Secret that was used, if any. */
  recordPullResult(
    image: string,
    repository: string,
    ref?: string,
    secret?: ImagePullSecret,
  ): void {
    if (ref !== undefined)
      this.#grant(
        repository,
        ref,
        secret === undefined ? { nodePodsAccessible: true } : { kubernetesSecrets: [secret] },
      );
    const left = (this.#running.get(image) ?? 1) - 1;
    if (left > 0) this.#running.set(image, left);
    else {
      this.#running.delete(image);
      remove(this.#pullingDir, fileName(image));
    }
  }

  /**
   * Whether a pod with these Secrets may use a local image without authenticating to the registry.
   */
  isAccessible(
    image: string,
    repository: string,
    ref: string,
    secrets: readonly ImagePullSecret[],
  ): boolean {
    if (this.#settings.imagePullCredentialsVerificationPolicy === "NeverVerify") return true;
    const record = this.#record(ref);
    if (record === undefined)
      return (
        isExempt(this.#settings, image, repository) &&
        readText(join(this.#pullingDir, fileName(image))) === undefined
      );
    const access = record.credentialMapping?.[repository];
    if (access?.nodePodsAccessible) return true;
    const known = access?.kubernetesSecrets ?? [];
    // Matches a copied Secret by hash, or a rotated Secret by identity.
    const matching = secrets.find((s) =>
      known.some((k) => k.credentialHash === s.credentialHash || isSameSecret(k, s)),
    );
    if (matching !== undefined && known.length < MAX_SECRETS)
      this.#grant(repository, ref, { kubernetesSecrets: [matching] });
    return matching !== undefined;
  }

  /**
   * Whether every pod may use an image that the user has added to the node. Pulls do not matter,
   * as from a registry to which it was pushed, because the image was not their result.
   */
  isPreloaded(image: string, repository: string): boolean {
    return isExempt(this.#settings, image, repository);
  }

  /** Whether an image was pulled from any repository. */
  wasEverPulled(ref: string): boolean {
    return this.#record(ref) !== undefined;
  }

  /** Whether an image was, or may have been, pulled from this repository. */
  wasPulled(image: string, repository: string, ref: string): boolean {
    const record = this.#record(ref);
    const isPulling = existsSync(join(this.#pullingDir, fileName(image)));
    return (
      isPulling ||
      (record !== undefined &&
        (record.credentialMapping === undefined || repository in record.credentialMapping))
    );
  }

  /**
   * Deletes the records of images that are not in `presentImages`, except records written after
   * `at` (milliseconds since the epoch).
   */
  prune(presentImages: ReadonlySet<string>, at: number): void {
    const kept = new Set([...presentImages].map(fileName));
    scanDirectorySync(this.#pulledDir, (name, file) => {
      if (!kept.has(name) && statSync(file).mtimeMs < at) remove(this.#pulledDir, name);
    });
  }

  #record(ref: string): PulledRecord | undefined {
    try {
      return readJson<PulledRecord>(join(this.#pulledDir, fileName(ref)));
    } catch {
      // A corrupt record still shows that the image was pulled, so credentials must be verified
      // again.
      return emptyRecord(ref);
    }
  }

  #grant(repository: string, ref: string, access: Access): void {
    const record = this.#record(ref);
    const before = record?.credentialMapping?.[repository];
    if (before?.nodePodsAccessible) return;
    const added = access.kubernetesSecrets ?? [];
    const known = before?.kubernetesSecrets ?? [];
    if (
      added.length > 0 &&
      added.every((s) =>
        known.some((k) => isSameSecret(k, s) && k.credentialHash === s.credentialHash),
      )
    )
      return;
    const kubernetesSecrets = [
      ...known.filter((k) => !added.some((s) => isSameSecret(k, s))),
      ...added,
    ];
    const next: PulledRecord = {
      kind: "ImagePulledRecord",
      apiVersion: API_VERSION,
      lastUpdatedTime: timestamp(Date.now()),
      imageRef: ref,
      credentialMapping: {
        ...record?.credentialMapping,
        [repository]: access.nodePodsAccessible ? access : { kubernetesSecrets },
      },
    };
    write(this.#pulledDir, ref, next);
  }
}

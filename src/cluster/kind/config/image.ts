// The Kubernetes version that the tag of a node image selects.
import { isKubernetesVersion, type KubernetesVersion, kubernetesVersions, LATEST_VERSION } from "../../../api/version.ts";
import { VERSION_VARIABLE } from "../../model/default-version.ts";
import { FieldError, type Warn } from "./field-error.ts";

export interface NodeImage {
  image: string;
  place: string;
}

export interface ImageVersion {
  version: KubernetesVersion;
  /** The version in the image tag, which the kubeadm patches were written for. kubun may not support this version. */
  tagged: string;
}

/** "1.36" for "kindest/node:v1.36.1-amd64@sha256:…". */
const versionInTag = (image: string): string | undefined => /^[^@]*:v?(1\.\d+)[^/@]*(@|$)/.exec(image)?.[1];

/** @param substitute the version to use if no image is given, or if kubun does not support the tag's version */
export function versionOfImages(images: readonly NodeImage[], substitute: KubernetesVersion | undefined, warn: Warn): ImageVersion {
  const fallback = substitute ?? LATEST_VERSION;
  if (!images[0]) return { version: fallback, tagged: fallback };
  const { image, place } = images[0];
  const tagged = versionInTag(image);
  const other = images.find((each) => versionInTag(each.image) !== tagged);
  if (other) throw new FieldError(other.place, `all nodes run one Kubernetes version, and ${place} has another`);
  const custom = images.find((each) => !/(^|\/)kindest\/node([:@]|$)/.test(each.image));
  if (custom) warn(custom.place, `only the tag of ${custom.image} is used: nodes have this machine's programs, not the image's`);
  if (tagged && isKubernetesVersion(tagged)) return { version: tagged, tagged };
  const problem = tagged ? `kubun does not have Kubernetes ${tagged}` : `${image} has no Kubernetes version in its tag`;
  if (!substitute)
    throw new FieldError(place, `${problem}: use a tag of ${kubernetesVersions.join(", ")}, or set ${VERSION_VARIABLE} to one of them`);
  warn(place, `${problem}; running ${substitute} from ${VERSION_VARIABLE}`);
  return { version: substitute, tagged: tagged ?? substitute };
}

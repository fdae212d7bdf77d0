// The version that tests run as unless they name another. The product has no such fallback.
import { FeatureGates } from "../api/features/gates.ts";
import { stableKindsIn } from "../api/kinds/mod.ts";
import type { Kind } from "../api/kinds/model/kind.ts";
import { DEFAULT_VERSION } from "../api/version.ts";

export const defaultGates: FeatureGates = new FeatureGates({}, DEFAULT_VERSION);

export const kinds: readonly Kind[] = stableKindsIn(DEFAULT_VERSION);

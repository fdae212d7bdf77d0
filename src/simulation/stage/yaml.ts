import { createRequire, lacksRequire } from "../../platform/require.ts";

/** Loads the YAML parser on first use, because most test clusters have no templates. */
export const yaml = () =>
  (lacksRequire
    ? createRequire(import.meta.url)("../../api/codec/yaml.ts")
    : require("../../api/codec/yaml.ts")) as typeof import("../../api/codec/yaml.ts");

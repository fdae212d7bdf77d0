import { volumeAttributesClass } from "./volume-attributes-class.ts";

export const volumeAttributesClassV1beta1: typeof volumeAttributesClass = {
  ...volumeAttributesClass,
  gate: "VolumeAttributesClass",
  beta: { deprecatedSince: "1.34", namesReplacement: true },
};

import type * as resource from "../../gen/resource/v1.ts";
import { qualifiedName } from "../../names.ts";
import { validateClassConfigurations, validateSelectors } from "../../validation/devices.ts";
import { isExtendedResource } from "../../validation/resource-names.ts";
import type { Rules } from "../model/kind.ts";
import { sinceV1 } from "./versions.ts";

function extendedResourceErrors(name: string): string[] {
  const messages: string[] = [];
  if (!name.includes("/"))
    messages.push("a name must be a domain-prefixed path, such as 'example.com/my-prop'");
  if (name.includes("kubernetes.io/")) messages.push('must not have "kubernetes.io/" domain');
  if (name.startsWith("requests.")) messages.push('must not have "requests." prefix');
  return [...messages, ...qualifiedName(`requests.${name}`)];
}

export const deviceClass: Rules<resource.DeviceClass> = {
  ...sinceV1,
  returnDeletedObject: true,
  generation: ["spec"],
  validate({ spec }, errors) {
    validateSelectors(spec?.selectors, "spec.selectors", errors);
    validateClassConfigurations(spec?.config, "spec.config", errors);
    const { extendedResourceName: name } = spec ?? {};
    if (name === undefined || isExtendedResource(name)) return;
    const messages = errors.gates.has("DeclarativeValidation")
      ? extendedResourceErrors(name)
      : ["must be a valid extended resource name"];
    errors.invalidEach("spec.extendedResourceName", name, messages);
  },
};

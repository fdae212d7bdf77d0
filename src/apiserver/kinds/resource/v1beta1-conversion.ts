// Converts between resource.k8s.io/v1beta1 and v1 (pkg/apis/resource/v1beta1/conversion.go). Only
// the specs differ.
import type * as v1 from "../../../api/gen/resource/v1.ts";
import type * as v1beta1 from "../../../api/gen/resource/v1beta1.ts";
import type { KubeObject } from "../../../api/object.ts";
import type { Strategy } from "../../registry/registry.ts";
import type { Conversion } from "../../registry/versions.ts";

const isEmpty = (fields: object): boolean => Object.keys(fields).length === 0;

/** Converts the elements of a list field, if the object has any. */
const mapField = <K extends string, A, B>(
  key: K,
  list: readonly A[] | undefined,
  convert: (element: A) => B,
) => (list ? { [key]: list.map(convert) } : {}) as { [_ in K]?: B[] };

const deviceToV1 = ({ name, basic }: v1beta1.Device): v1.Device => ({ name, ...basic });
const deviceFromV1 = ({ name, ...basic }: v1.Device): v1beta1.Device => ({ name, basic });

function requestToV1({
  name,
  firstAvailable,
  deviceClassName = "",
  ...rest
}: v1beta1.DeviceRequest): v1.DeviceRequest {
  const isExact = deviceClassName !== "" || !isEmpty(rest);
  return {
    name,
    ...(isExact && { exactly: { deviceClassName, ...rest } }),
    ...(firstAvailable && { firstAvailable }),
  };
}

const requestFromV1 = ({ exactly, ...rest }: v1.DeviceRequest): v1beta1.DeviceRequest => ({
  ...rest,
  deviceClassName: "",
  ...exactly,
});

export const sliceSpecs: Conversion<v1beta1.ResourceSliceSpec, v1.ResourceSliceSpec> = {
  toStored: (spec) => ({ ...spec, ...mapField("devices", spec.devices, deviceToV1) }),
  fromStored: (spec) => ({ ...spec, ...mapField("devices", spec.devices, deviceFromV1) }),
};

export const claimSpecs: Conversion<v1beta1.ResourceClaimSpec, v1.ResourceClaimSpec> = {
  toStored: ({ devices }) => ({
    devices: { ...devices, ...mapField("requests", devices?.requests, requestToV1) },
  }),
  fromStored: ({ devices }) => ({
    devices: { ...devices, ...mapField("requests", devices?.requests, requestFromV1) },
  }),
};

export const templateSpecs: Conversion<
  v1beta1.ResourceClaimTemplateSpec,
  v1.ResourceClaimTemplateSpec
> = {
  toStored: (template) => ({ ...template, spec: claimSpecs.toStored(template.spec) }),
  fromStored: (template) => ({ ...template, spec: claimSpecs.fromStored(template.spec) }),
};

export const classSpecs: Conversion<v1.DeviceClassSpec, v1.DeviceClassSpec> = {
  toStored: (spec) => spec,
  fromStored: (spec) => spec,
};

/** @param stored the strategy of v1, whose functions get the converted object */
export function v1beta1Strategy<T extends KubeObject & { spec: object }>(
  specs: Conversion<T["spec"], object>,
  stored: object = {},
): Strategy<T> {
  const conversion: Conversion<T, KubeObject & { spec: object }> = {
    toStored: (object) => ({
      ...object,
      apiVersion: "resource.k8s.io/v1",
      spec: specs.toStored(object.spec),
    }),
    fromStored: (object) =>
      ({
        ...object,
        apiVersion: "resource.k8s.io/v1beta1",
        spec: specs.fromStored(object.spec),
      }) as T,
  };
  return { ...stored, conversion };
}

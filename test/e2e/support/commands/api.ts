// The requests of the test, with the kubeconfig of a data directory.

import { eventually } from "../../../../src/testing/until.ts";
import type { Place } from "./model.ts";

export const DEFAULT = "/api/v1/namespaces/default";

export const where = ({ machine, dir }: Place): string => `${machine.name}:${dir}`;

export const kubeconfigOf = ({ dir }: Place): string => `${dir}/admin.kubeconfig`;

/** Undefined if it does not exist. */
export async function get<T>(place: Place, path: string): Promise<T | undefined> {
  const { status, text } = await place.machine.request(kubeconfigOf(place), "GET", path);
  if (status !== 200 && status !== 404)
    throw new Error(`GET ${path} failed at ${where(place)}: ${text}`);
  return status === 200 ? (JSON.parse(text) as T) : undefined;
}

export const list = async <T>(place: Place, path: string): Promise<T[]> =>
  (await get<{ items: T[] }>(place, path))!.items;

/** @param repeated the status that says that an earlier attempt was applied */
const write = (
  place: Place,
  method: string,
  path: string,
  repeated: number,
  body?: object,
): Promise<void> =>
  eventually(async () => {
    const { status, text } = await place.machine.request(kubeconfigOf(place), method, path, body);
    if (![200, 201, repeated].includes(status))
      throw new Error(`${method} ${path} failed at ${where(place)}: ${text}`);
  });

export function create(place: Place, path: string, object: object): Promise<void> {
  place.machine.record(
    `echo ${JSON.stringify(JSON.stringify(object))} | kubectl --kubeconfig ${kubeconfigOf(place)} create --raw ${path} -f - >/dev/null`,
  );
  return write(place, "POST", path, 409, object);
}

export function remove(place: Place, path: string): Promise<void> {
  place.machine.record(
    `kubectl --kubeconfig ${kubeconfigOf(place)} delete --raw ${path} >/dev/null`,
  );
  return write(place, "DELETE", path, 404);
}

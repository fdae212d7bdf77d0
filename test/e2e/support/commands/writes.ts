// What users do with every cluster between two commands.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import type * as core from "../../../../src/api/gen/core/v1.ts";
import { eventually } from "../../../../src/testing/until.ts";
import { create, DEFAULT, get, remove, where } from "./api.ts";
import type { Model, Part } from "./model.ts";

const CLAIMS = `${DEFAULT}/persistentvolumeclaims`;
const VOLUMES = "/api/v1/persistentvolumes";
const accessModes = ["ReadWriteOnce"];
const size = { storage: "1Mi" };

/** Returns the name of its volume. */
async function claim(
  server: Part,
  name: string,
  spec: object,
  annotations?: object,
): Promise<string> {
  await create(server, CLAIMS, {
    metadata: { name, annotations },
    spec: { accessModes, resources: { requests: size }, ...spec },
  });
  server.cluster.claims.add(name);
  return eventually(async () => {
    const found = await get<core.PersistentVolumeClaim>(server, `${CLAIMS}/${name}`);
    assert(found?.status?.phase === "Bound", `the PVC ${name} is not bound at ${where(server)}`);
    return found.spec.volumeName!;
  });
}

/** A volume outside the data directory, which the cluster deletes with its claim. */
export async function addSharedVolume(model: Model, server: Part): Promise<void> {
  const { machine } = server;
  const name = `shared-${model.next()}`;
  const path = `${machine.shared}/${name}`;
  await machine.ok(`mkdir ${path}; printf ${name} >${path}/data`);
  model.lasting.push({ machine, path: `${path}/data`, text: name });
  const spec = {
    accessModes,
    capacity: size,
    hostPath: { path },
    persistentVolumeReclaimPolicy: "Delete",
  };
  await create(server, VOLUMES, { metadata: { name }, spec });
  await claim(server, name, { storageClassName: "", volumeName: name });
}

/** Chooses the node as the scheduler does, which saves a pod. */
export async function addLocalVolume(model: Model, part: Part): Promise<void> {
  const [server] = model.serversOf(part.cluster);
  const name = `local-${model.next()}`;
  const volume = await claim(
    server!,
    name,
    {},
    { "volume.kubernetes.io/selected-node": part.node },
  );
  part.files.set(`node/volumes/${volume}${part.isKind ? `_default_${name}` : ""}/data`, "");
}

async function release(server: Part, name: string): Promise<void> {
  await remove(server, `${CLAIMS}/${name}`);
  for (const names of [server.cluster.claims, server.cluster.borrowed]) names.delete(name);
  await eventually(async () => {
    const volume = await get<core.PersistentVolume>(server, `${VOLUMES}/${name}`);
    const isRetained =
      volume?.status?.phase === "Released" &&
      volume.spec.persistentVolumeReclaimPolicy === "Retain";
    assert(!volume || isRetained, `the volume ${name} is not reclaimed at ${where(server)}`);
  });
}

export async function writeEverywhere(model: Model): Promise<void> {
  for (const server of model.servers) {
    const name = `secret-${model.next()}`;
    await create(server, `${DEFAULT}/secrets`, { metadata: { name }, stringData: { name } });
    server.cluster.secrets.add(name);
    for (const borrowed of server.cluster.borrowed) await release(server, borrowed);
  }
  for (const { machine, dir, files } of model.parts.filter(
    ({ isRunning, files }) => isRunning && files.size > 0,
  )) {
    const text = `data-${model.next()}`;
    machine.record(`for volume in ${dir}/node/volumes/*; do printf ${text} >$volume/data; done`);
    for (const file of files.keys()) {
      writeFileSync(machine.path(`${dir}/${file}`), text);
      files.set(file, text);
    }
  }
}

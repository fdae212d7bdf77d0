// Injects each of S3's documented failures at each request of a backup, a prune and a restore.
//
// @integration
import { afterAll, describe, expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { type Clock, realClock } from "../platform/time/clock.ts";
import { encodeArchive } from "./archive.ts";
import { nextBackupName, s3Location } from "./location.ts";
import { writeNamedBackup } from "./named-file.ts";
import { pruneBackups } from "./prune.ts";
import { Bucket } from "./s3/bucket.ts";
import { errorReply, type Handler, MockS3, type Reply } from "./s3/testing.ts";
import type { BackupPart } from "./state.ts";
import { newBackup } from "./testing.ts";

const s3 = await MockS3.start();
afterAll(() => s3[Symbol.asyncDispose]());

/** The client's timeouts are longer, and its pauses shorter. */
const MIN_TIMEOUT = 60_000;
let pauses: number[] = [];
/** Ends the timeout that was set last. */
let expire = (): void => undefined;
const clock: Clock = {
  ...realClock,
  after(ms, run) {
    if (ms >= MIN_TIMEOUT) {
      expire = run;
      return { cancel: () => undefined };
    }
    pauses.push(ms);
    const immediate = setImmediate(run);
    return { cancel: () => clearImmediate(immediate) };
  },
};

const PREFIX = "a&b +ü/";
const PART_BYTES = 600;
const bucket = new Bucket("backups", s3.settings, { clock, partBytes: PART_BYTES });
const location = s3Location(bucket, PREFIX);
const cluster = { name: "dev", id: "0000000a" };
const nameOf = (day: number): string => `dev-${cluster.id}-2020010${day}T000000Z.backup`;
const stored = (name: string): Buffer | undefined => s3.objects.get(PREFIX + name)?.bytes;
const stream = (bytes: Buffer): Readable => Readable.from([bytes]);
const ignore = (): void => undefined;

function archive(hasVolumes: boolean, bytes = 0): Promise<Buffer> {
  const noise = createHash("shake256", { outputLength: bytes }).digest();
  const parts = [
    { type: "header", cluster, isPrunable: true, hasVolumes },
    { type: "data", offset: 0, bytes: noise },
  ] as BackupPart[];
  return buffer(encodeArchive(Readable.from(parts)));
}

const withVolumes = await archive(true);
const small = await archive(false);
const large = await archive(false, PART_BYTES);
const notes = Buffer.from("my notes of the day");

function reset(objects: Record<string, Buffer>, handler: Handler = (_, serve) => serve()): void {
  s3.objects.clear();
  s3.uploads.clear();
  s3.requests.length = 0;
  s3.handler = handler;
  pauses = [];
  for (const [name, bytes] of Object.entries(objects)) s3.objects.set(PREFIX + name, { bytes });
}

interface Scenario {
  objects: Record<string, Buffer>;
  /** Throws FalseSuccess if a step succeeds without its result. */
  run(): Promise<void>;
  /** What must hold after a failure too. */
  check(): void;
}

class FalseSuccess extends Error {}

function ensure(condition: boolean | undefined, what: string): void {
  if (!condition) throw new FalseSuccess(what);
}

const backUpAndPrune = (content: Buffer): Scenario => ({
  objects: { [nameOf(1)]: withVolumes, [nameOf(2)]: small, [nameOf(3)]: small },
  async run() {
    const name = await nextBackupName(location, cluster);
    await location.write(name, stream(content));
    ensure(stored(name)?.equals(content), "the backup is not stored");
    const kept: string[] = [];
    await pruneBackups(location, cluster, name, 1, (line) => kept.push(line));
    ensure(s3.objects.size <= 2 + kept.length, "an old backup was left without a word");
  },
  check() {
    expect(stored(nameOf(1))).toEqual(withVolumes);
    const others = [...s3.objects.values()].filter(({ bytes }) => !bytes.equals(withVolumes));
    expect(others.length).toBeGreaterThan(0);
    for (const { bytes } of others) expect([small, content]).toContainEqual(bytes);
    const hasNew = [...s3.objects.keys()].some((key) => key > PREFIX + nameOf(3));
    if (!hasNew) expect(others).toHaveLength(2);
  },
});

const scenarios: Record<string, Scenario> = {
  "a backup of one part, and a prune": backUpAndPrune(small),
  "a backup of two parts, and a prune": backUpAndPrune(large),
  "a backup over another object": {
    objects: { notes },
    async run() {
      await writeNamedBackup(location, "notes", newBackup(stream(small)), ignore);
      ensure(stored("notes")?.equals(small), "the backup is not stored");
    },
    check: () => expect([...s3.objects.values()].map(({ bytes }) => bytes)).toContainEqual(notes),
  },
  "a restore": {
    objects: Object.fromEntries([1, 2, 3, 4].map((day) => [nameOf(day), large])),
    async run() {
      ensure((await location.list()).length === 4, "the list is incomplete");
      ensure(large.equals(await buffer(location.read(nameOf(4)))), "the download differs");
    },
    check: () => expect(s3.objects.size).toBe(4),
  },
};

const refuse =
  (status: number, code: string): Handler =>
  () =>
    errorReply(status, code);

/** Status 200 without a result. It would be a result for GetObject and DeleteObject. */
const early =
  (reply: Reply): Handler =>
  ({ operation }, serve) =>
    ["GetObject", "DeleteObject"].includes(operation) ? serve() : reply;

/** Clients must retry these. */
const transient: Record<string, Handler> = {
  "500 InternalError": refuse(500, "InternalError"),
  "500 after the request took effect": (_, serve) => serve() && errorReply(500, "InternalError"),
  "502 from a proxy": () => ({ status: 502, body: "<html>Bad Gateway</html>" }),
  "503 SlowDown": refuse(503, "SlowDown"),
  "503 ServiceUnavailable": refuse(503, "ServiceUnavailable"),
  "429": () => ({ status: 429 }),
  "400 RequestTimeout": refuse(400, "RequestTimeout"),
  "400 IncompleteBody": refuse(400, "IncompleteBody"),
  "403 RequestTimeTooSkewed": refuse(403, "RequestTimeTooSkewed"),
  "409 OperationAborted": refuse(409, "OperationAborted"),
  "307 TemporaryRedirect": ({ key, query }) => ({
    ...errorReply(307, "TemporaryRedirect"),
    headers: { location: `/moved/${encodeURIComponent(key)}?${query}` },
  }),
  "200 with an error": early(errorReply(200, "InternalError")),
  "200 with an empty body": early({ status: 200 }),
  "200 with an XML declaration alone": early({ status: 200, body: '<?xml version="1.0"?>\n  ' }),
  "an upload that is damaged on its way": ({ body }, serve) => {
    body.fill(0, 0, 1);
    return serve();
  },
  "a lost request": () => ({ status: 0, cut: "before" }),
  "a lost reply": (_, serve) => ({ ...serve(), cut: "before" }),
  "a cut reply": (_, serve) => ({ ...serve(), cut: "within" }),
  "no reply": () => {
    expire();
    return new Promise(ignore);
  },
};

const permanent: Record<string, Handler> = {
  "301 PermanentRedirect": refuse(301, "PermanentRedirect"),
  "400 ExpiredToken": refuse(400, "ExpiredToken"),
  "400 InvalidPart": refuse(400, "InvalidPart"),
  "400 KMS.DisabledException": refuse(400, "KMS.DisabledException"),
  "403 AccessDenied": refuse(403, "AccessDenied"),
  "403 InvalidObjectState": refuse(403, "InvalidObjectState"),
  "403 SignatureDoesNotMatch": refuse(403, "SignatureDoesNotMatch"),
  "404 NoSuchBucket": refuse(404, "NoSuchBucket"),
  "404 NoSuchUpload": refuse(404, "NoSuchUpload"),
  "501 NotImplemented": refuse(501, "NotImplemented"),
};

/** Runs a scenario with a fault at one request, or at each attempt of it. Returns its error. */
async function runWith(
  scenario: Scenario,
  fault: Handler,
  index: number,
  lasts: boolean,
): Promise<Error | undefined> {
  reset(scenario.objects, (request, serve) => {
    const first = s3.requests[index];
    const isAgain = lasts && request.operation === first?.operation && request.key === first.key;
    return request === first || isAgain ? fault(request, serve) : serve();
  });
  const error = await scenario.run().then(ignore, (error: Error) => error);
  const where = `request ${index}, ${s3.requests[index]?.operation}`;
  expect(error, where).not.toBeInstanceOf(FalseSuccess);
  if (error) expect(error.message, where).toStartWith("s3://backups/");
  scenario.check();
  return error as Error | undefined;
}

describe.each(Object.entries(scenarios))("%s", (_, scenario) => {
  async function indexes(): Promise<number[]> {
    reset(scenario.objects);
    await scenario.run();
    return [...s3.requests.keys()];
  }

  test.each(Object.entries(transient))("succeeds in spite of %s", async (_, fault) => {
    for (const index of await indexes())
      expect(await runWith(scenario, fault, index, false), `request ${index}`).toBeUndefined();
  });

  test.each(Object.entries({ ...transient, ...permanent }))(
    "loses nothing and claims nothing if %s lasts",
    async (_, fault) => {
      for (const index of await indexes()) await runWith(scenario, fault, index, true);
    },
  );
});

test("retries back off exponentially, and a refusal is not retried", async () => {
  reset({}, refuse(503, "SlowDown"));
  await expect(location.list()).rejects.toThrow(`s3://backups/${PREFIX}: Injected (SlowDown)`);
  expect(pauses.map((ms) => Math.floor(Math.log2(ms / 100)))).toEqual([0, 1, 2, 3, 4, 5, 6]);
  reset({}, refuse(403, "AccessDenied"));
  await expect(location.write("a", stream(small))).rejects.toThrow("AccessDenied");
  expect(s3.requests).toHaveLength(1);
});

test("an upload whose content fails is aborted, and stores nothing", async () => {
  async function* failing(): AsyncGenerator<Uint8Array> {
    yield large;
    throw new Error("no quorum");
  }
  reset({});
  await expect(location.write("a", failing())).rejects.toThrow("no quorum");
  expect(s3.requests.at(-1)!.operation).toBe("AbortMultipartUpload");
  expect([s3.objects.size, s3.uploads.size]).toEqual([0, 0]);
});

test.each([
  ["continues where it ended", large, large],
  ["fails if the object was replaced", withVolumes, /replaced during the download/],
])("an interrupted download %s", async (_, later, expected) => {
  const received = Promise.withResolvers<void>();
  reset({ a: large }, (_, serve) =>
    s3.requests.length > 1 ? serve() : { ...serve(), cut: "within", cutAfter: received.promise },
  );
  async function* download(): AsyncGenerator<Uint8Array> {
    for await (const piece of location.read("a")) {
      s3.objects.set(`${PREFIX}a`, { bytes: later });
      received.resolve();
      yield piece;
    }
  }
  if (expected instanceof RegExp) await expect(buffer(download())).rejects.toThrow(expected);
  else expect<Buffer>(await buffer(download())).toEqual(expected);
  expect(s3.requests[1]!.headers.range).toBe(`bytes=${large.length >> 1}-`);
});

test("nothing is pruned if the server confirms a backup and does not list it", async () => {
  reset({ [nameOf(1)]: small });
  await expect(pruneBackups(location, cluster, nameOf(2), 1, ignore)).rejects.toThrow("is missing");
  expect(stored(nameOf(1))).toEqual(small);
});

test("credentials for writing alone add backups, and replace no object", async () => {
  reset({ notes }, ({ operation }, serve) =>
    /^(Get|List|Head)/.test(operation) ? errorReply(403, "AccessDenied") : serve(),
  );
  await location.write(await nextBackupName(location, cluster), stream(small));
  await writeNamedBackup(location, "new", newBackup(stream(small)), ignore);
  for (const content of [small, large])
    await expect(
      writeNamedBackup(location, "notes", newBackup(stream(content)), ignore),
    ).rejects.toThrow("notes exists and cannot be read");
  expect([s3.objects.size, stored("notes")]).toEqual([3, notes]);
});

test("after RequestTimeTooSkewed, requests are signed with the server's time", async () => {
  reset({}, ({ headers }, serve) =>
    String(headers["x-amz-date"]).startsWith("2040")
      ? serve()
      : {
          ...errorReply(403, "RequestTimeTooSkewed"),
          headers: { date: "Fri, 01 Jun 2040 00:00:00 GMT" },
        },
  );
  expect(await new Bucket("backups", s3.settings, { clock }).list("")).toEqual([]);
});

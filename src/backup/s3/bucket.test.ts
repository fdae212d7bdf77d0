import { expect, test } from "bun:test";
import { bytes, stream } from "../testing.ts";
import { Bucket } from "./bucket.ts";
import { errorReply, MockS3 } from "./testing.ts";

test.each([
  ["fails if an earlier upload has the key", false, "first upload"],
  ["succeeds if only the answer to its completion was lost", true, "second upload"],
])("a multipart upload %s", async (_, isStored, content) => {
  await using s3 = await MockS3.start();
  const bucket = new Bucket("backups", s3.settings, { partBytes: 8 });
  await bucket.put("file", stream(bytes("first upload")));
  s3.handler = ({ operation }, serve) => {
    if (operation !== "CompleteMultipartUpload") return serve();
    if (isStored) serve();
    return errorReply(404, "NoSuchUpload");
  };
  const [{ status }] = await Promise.allSettled([
    bucket.put("file", stream(bytes("second upload"))),
  ]);
  expect(status).toBe(isStored ? "fulfilled" : "rejected");
  expect(String(s3.objects.get("file")!.bytes)).toBe(content);
});

test("an object's tail is read without the rest", async () => {
  await using s3 = await MockS3.start();
  const bucket = new Bucket("backups", s3.settings);
  s3.objects.set("file", { bytes: bytes("abcdef") });
  expect([await bucket.tail("file", 2), await bucket.tail("file", 9)].map(String)).toEqual([
    "ef",
    "abcdef",
  ]);
  s3.handler = () => ({ status: 200, body: "abcdef" });
  await expect(bucket.tail("file", 2)).rejects.toThrow("cannot send a part");
});

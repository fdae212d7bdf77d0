// The retries of the S3 client.
//
// @integration
import { expect, test } from "bun:test";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { openS3 } from "./s3.ts";

const RESET = 0;

test.each([
  [[503, 200], "stored"],
  [[RESET, 500, 429, 200], "stored"],
  [[503, 503, 503, 503], "Code503"],
  [[403], "Code403"],
])("an upload that is answered with %j ends as %s", async (statuses, outcome) => {
  const bodies: string[] = [];
  await using server = createServer(async (request, response) => {
    const status = statuses[bodies.push(await text(request)) - 1]!;
    if (status === RESET) request.socket.destroy();
    else
      response
        .writeHead(status)
        .end(status === 200 ? "" : `<Error><Code>Code${status}</Code></Error>`);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = openS3("bucket", { endpoint, accessKeyId: "id", secretAccessKey: "key" });
  const upload = client.put("name", new Blob(["content"]).stream(), 100);
  expect(
    await upload.then(
      () => "stored",
      ({ code }) => code,
    ),
  ).toBe(outcome);
  expect(bodies).toEqual(statuses.map(() => "content"));
});

import type { S3Client, S3Settings } from "../../model/s3.ts";

export function openS3(bucket: string, settings: S3Settings): S3Client {
  const client = new Bun.S3Client({
    ...Object.fromEntries(Object.entries(settings).filter(([, value]) => value)),
    bucket,
  });
  return {
    async put(key, content, partBytes) {
      // `writer()` is not used, because it stores a partial object even when it is ended with an
      // error.
      const options = { partSize: partBytes, queueSize: 1, type: "application/octet-stream" };
      await client.write(key, new Response(content), options);
    },
    get: (key) => client.file(key).stream(),
    async list(prefix, continuationToken) {
      const page = await client.list({ prefix, ...(continuationToken && { continuationToken }) });
      return {
        keys: (page.contents ?? []).map(({ key }) => key),
        continuationToken: page.isTruncated ? page.nextContinuationToken : undefined,
      };
    },
    delete: (key) => client.delete(key),
  };
}

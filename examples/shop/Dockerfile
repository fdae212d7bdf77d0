FROM kubun.dev/bun
WORKDIR /app
COPY package.json ./
RUN bun install --production
COPY src src
CMD ["bun", "src/api.ts"]

FROM kubun.dev/bun
COPY dist/operator.js /operator.js
CMD ["/operator.js"]

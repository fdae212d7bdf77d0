FROM busybox:1.37 AS build
WORKDIR /src
COPY page.txt render.sh ./
RUN mkdir /site && sh render.sh <page.txt >/site/index.html

FROM busybox:1.37
COPY --from=build /site /site
COPY serve.sh /
USER 65534
EXPOSE 8080
CMD ["sh", "/serve.sh"]

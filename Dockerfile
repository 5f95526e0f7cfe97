# The image of a member (target node), two variants of it that replace etcd's and Bitnami's images in unchanged files
# (targets like-etcd and like-bitnami), and the image of the operator (target operator, at the end):
#   docker build --target operator --tag etcdlike-operator .
#   docker build --target node --tag etcdlike .
#   docker run --read-only -p 2379:2379 -v data:/var/lib/etcdlike etcdlike \
#     --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://localhost:2379

# test/dockerfile.test.ts keeps these two versions equal to the etcd of the tests and the Node of the single executable.
FROM gcr.io/etcd-development/etcd:v3.6.18 AS etcd

FROM docker.io/library/node:26.15.1-trixie-slim AS build
WORKDIR /opt/etcdlike
COPY package.json package-lock.json .npmrc ./
# Native addons come prebuilt for this platform, so no install script has to run.
RUN npm ci --ignore-scripts
COPY tsconfig.json ./
COPY proto proto
COPY node node
COPY operator operator
# The console shows the runbooks.
COPY charts/etcdlike/runbooks charts/etcdlike/runbooks
# Git on Windows may check files out with CRLF, and a script whose first line ends that way cannot be executed.
RUN sed -i 's/\r$//' node/bin.mjs node/image/*.sh charts/etcdlike/runbooks/*.md
# Node could run the TypeScript directly, but every thread would then load a compiler, which costs 110 MB of memory.
RUN npm run build
# The bundle includes all packages except those with native addons, so only those stay in node_modules.
RUN npm query ':not([name^="@lmdb/"], [name^="@koromix/"], [name^="@node-rs/"])' \
  | node --print 'JSON.parse(fs.readFileSync(0)).map(({ location }) => location).filter(Boolean).join("\n")' \
  | xargs rm -rf \
  && rm -rf node_modules/.bin node_modules/.cache node_modules/.package-lock.json \
  && find node_modules -type f \( -name '*.d.ts' -o -name '*.d.cts' -o -name '*.map' \) -delete \
  && find node_modules -type d -empty -delete
# File modes are set here, because those of the checkout depend on its umask. `COPY --chmod` does not work: BuildKit
# gives the same mode to the directories that it creates.
COPY LICENSE ./
RUN chmod -R a+rX package.json LICENSE dist node_modules node/image && chmod 755 dist/node/bin.mjs node/image/*.sh

# The official Node image includes npm. Debian's lacks only one library that the node binary needs, and the CA
# certificates with which etcdctl verifies a public CA, as in etcd's image.
FROM docker.io/library/debian:trixie-slim AS runtime
RUN apt-get update && apt-get install --yes --no-install-recommends libatomic1 ca-certificates \
  && rm -rf /var/lib/apt/lists/*
COPY --from=build /usr/local/bin/node /usr/local/bin/node
RUN install --directory --mode=755 /opt/etcdlike
COPY --from=build /opt/etcdlike/package.json /opt/etcdlike/LICENSE /opt/etcdlike/
# The programs ignore SIGUSR1 once they run. This covers startup, when the signal would open Node's inspector.
ENV NODE_OPTIONS=--disable-sigusr1

# The layers that the three member images share. It sets no VOLUME, which a later stage could not remove.
FROM runtime AS member
COPY --from=etcd /usr/local/bin/etcdctl /usr/local/bin/etcdctl
# `etcd` and `etcdutl` exist for commands that invoke them by name.
RUN ln -s /opt/etcdlike/node/bin.mjs /usr/local/bin/etcdlike \
  && ln -s /opt/etcdlike/image/entrypoint.sh /usr/local/bin/entrypoint.sh \
  && ln -s etcdlike /usr/local/bin/etcd && ln -s etcdlike /usr/local/bin/etcdutl
COPY --from=build /opt/etcdlike/node_modules /opt/etcdlike/node_modules
COPY --from=build /opt/etcdlike/dist/node /opt/etcdlike/node
COPY --from=build /opt/etcdlike/node/image /opt/etcdlike/image
EXPOSE 2379 2380
ENTRYPOINT ["/usr/local/bin/entrypoint.sh"]

FROM member AS node
# A new named volume inherits the owner of its mount point, so the data directories that are commonly used with etcd's
# image are created too.
RUN install --directory --owner=65532 --group=65532 /var/lib/etcdlike /var/lib/etcd /var/etcd /etcd-data
RUN /opt/etcdlike/image/fill-code-cache.sh 65532
USER 65532:65532
# The data directory's default is NAME.etcd in the working directory. ETCD_DATA_DIR stays unset, because a
# variable and a flag for the same setting are rejected.
WORKDIR /var/lib/etcdlike
VOLUME /var/lib/etcdlike

# As in etcd's image, the member runs as root, and its default data directory is /var/lib/etcd/NAME.etcd.
FROM member AS like-etcd
RUN /opt/etcdlike/image/fill-code-cache.sh 0
WORKDIR /var/lib/etcd

FROM member AS like-bitnami
RUN /opt/etcdlike/image/fill-code-cache.sh 1001 \
  && install --directory --owner=1001 --group=0 --mode=775 /bitnami/etcd /bitnami/etcd/data /opt/bitnami/etcd \
  && install --directory /opt/bitnami/etcd/bin /opt/bitnami/scripts/etcd \
  && for name in etcd etcdctl etcdutl; do ln -s /usr/local/bin/$name /opt/bitnami/etcd/bin/$name; done \
  && for name in entrypoint run setup healthcheck; do ln -s /opt/etcdlike/image/bitnami-$name.sh /opt/bitnami/scripts/etcd/$name.sh; done \
  && ln -sf /opt/etcdlike/image/bitnami-entrypoint.sh /usr/local/bin/entrypoint.sh
USER 1001:0
WORKDIR /opt/bitnami/etcd

FROM runtime AS operator
COPY --from=build /opt/etcdlike/dist/operator /opt/etcdlike/operator
USER 65532:65532
WORKDIR /opt/etcdlike
EXPOSE 8080
ENTRYPOINT ["node", "/opt/etcdlike/operator/main.js"]

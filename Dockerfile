# An image that runs a host, without root and without a shell. It can't build handlers.
#
#   docker build --tag pumphouse .
#   docker build --tag pumphouse --build-arg FEATURES=sqs,postgres .    # quicker and smaller

# Both images have the same Debian release, so that the C library fits.
ARG BUILD_IMAGE=rust:1.95-bookworm
# The runtime image has the certificate authorities.
ARG RUNTIME_IMAGE=gcr.io/distroless/cc-debian12:nonroot

FROM $BUILD_IMAGE AS build
ARG FEATURES=default
# The final image has no zlib.
ENV LIBZ_SYS_STATIC=1
WORKDIR /source
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/source/target \
    cargo build --locked --profile fast --package pumphouse --no-default-features --features "$FEATURES" \
    && cp target/fast/pumphouse /pumphouse \
    && cargo run --locked --package xtask -- dist --notices > /THIRD-PARTY-NOTICES \
    && mkdir /empty

FROM $RUNTIME_IMAGE
COPY --from=build /pumphouse /usr/local/bin/pumphouse
COPY --from=build /source/LICENSE-* /THIRD-PARTY-NOTICES /usr/share/doc/pumphouse/
# For `host.state`. A new volume gets the owner of this folder.
COPY --from=build --chown=65532:65532 /empty /var/lib/pumphouse
# Kubernetes can only tell from a number that the user isn't root.
USER 65532:65532
# Fails the build if a library is missing.
RUN ["/usr/local/bin/pumphouse", "--version"]

# All commands look for pumphouse.toml in the current folder.
WORKDIR /etc/pumphouse
EXPOSE 9180 9181
ENTRYPOINT ["/usr/local/bin/pumphouse"]
CMD ["run"]

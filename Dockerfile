# A small image that runs mockdriver as a non-root user, with its sockets in a mounted directory.
#
#   docker build --tag mockdriver .
#   mkdir -p sockets
#   docker run --rm --user "$(id -u):$(id -g)" --volume "$PWD/sockets:/run/mockdriver" mockdriver
#
# Without --user, the socket belongs to user 65532. BASE can be any Debian-based image with
# Python 3.11 or newer, installed as `python` with the venv module.

ARG BASE=python:3.13-slim

FROM $BASE AS build
WORKDIR /src
COPY requirements requirements
RUN python -m venv /opt/build
RUN /opt/build/bin/python -m pip install --no-cache-dir --require-hashes --requirement requirements/run.lock
RUN python -m venv --without-pip /opt/mockdriver
RUN /opt/build/bin/python -m pip --python /opt/mockdriver install --no-cache-dir --require-hashes --requirement requirements/core.lock
COPY . .
RUN /opt/build/bin/python -m hatchling build --target wheel --directory /opt/wheel
RUN /opt/build/bin/python -m pip --python /opt/mockdriver install --no-cache-dir --no-index --no-deps --find-links /opt/wheel mockdriver
# python-box includes the C source of its extensions, which is a tenth of the environment.
RUN find /opt/mockdriver -name '*.c' -delete

FROM $BASE AS driver
# `--node-mounts bind` formats ext4 and xfs volumes. It needs only mkfs.xfs from xfsprogs, whose
# other programs would add a second Python and ICU.
RUN apt-get update \
    && apt-get install --yes --no-install-recommends e2fsprogs $(apt-cache depends xfsprogs | grep -oE 'lib(inih|urcu)\w+') \
    && cd /tmp && apt-get download xfsprogs && dpkg-deb --extract xfsprogs_*.deb xfsprogs \
    && cp "$(find xfsprogs -name mkfs.xfs)" /usr/sbin && mkfs.xfs -V \
    && install -D --mode=644 xfsprogs/usr/share/doc/xfsprogs/copyright /usr/share/doc/xfsprogs/copyright \
    && apt-get clean && rm -r xfsprogs* /var/lib/apt/lists
# The official images have no bytecode for the standard library, and the driver's user cannot write it.
RUN python -m compileall -q -x '/(ensurepip|idlelib|lib2to3|pydoc_data|site-packages|test|tkinter|turtledemo)/' \
    "$(python -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')"
# A new volume gets the mode of this directory. It must be writable with any --user.
RUN mkdir -m 1777 /run/mockdriver
COPY --from=build /opt/mockdriver /opt/mockdriver
USER 65532:65532
ENV PATH=/opt/mockdriver/bin:$PATH
ENV PYTHONUNBUFFERED=1
ENV CSI_ENDPOINT=unix:///run/mockdriver/csi.sock
VOLUME /run/mockdriver
STOPSIGNAL SIGTERM
ENTRYPOINT ["mockdriver"]
CMD ["serve"]

# `--target csimock` replaces hostpathplugin in Kubernetes' csimock tests, whose directories only
# root can write to.
FROM driver AS csimock
USER 0:0
ENTRYPOINT ["mockdriver", "csimock"]
CMD []

# The last stage is the default target.
FROM driver

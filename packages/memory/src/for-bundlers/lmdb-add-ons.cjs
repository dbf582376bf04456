// Nothing calls this. lmdb finds its add-on by listing a directory, which a tracer of files cannot follow.
const os = require('node:os');

exports.forTracers = () => {
  try {
    require(`@lmdb/lmdb-${os.platform()}-${os.arch()}`);
    require(`@lmdb/lmdb-${os.platform()}-${os.arch()}/node.napi.node`);
    require(`@lmdb/lmdb-${os.platform()}-${os.arch()}/node.napi.glibc.node`);
    require(`@lmdb/lmdb-${os.platform()}-${os.arch()}/node.napi.musl.node`);
  } catch {
    // Each system has only some of them.
  }
};

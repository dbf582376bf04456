// merkletreejs loads all of crypto-js, so it waits for the first root. Only `require` is both lazy and synchronous.
let MerkleTree;

/** merkletreejs requires modules of Node.js. A bundle in the ESM format of esbuild looks for a global `require` for those. */
function load() {
  const getBuiltinModule = globalThis.process?.getBuiltinModule;
  const lendsRequire = getBuiltinModule !== undefined && !('require' in globalThis);
  if (lendsRequire) globalThis.require = getBuiltinModule;
  try {
    return require('merkletreejs').MerkleTree;
  } finally {
    if (lendsRequire) delete globalThis.require;
  }
}

exports.loadMerkleTree = () => (MerkleTree ??= load());

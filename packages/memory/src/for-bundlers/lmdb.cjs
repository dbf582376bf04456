// What a bundler gets for lmdb. It has a native add-on, so it stays outside the bundle, and is loaded when a store opens.
const { requireInstalled } = require('@engram/kernel/internal/node');

let lmdb;
const load = () => (lmdb ??= requireInstalled('lmdb'));

for (const name of ['open', 'keyValueToBuffer', 'bufferToKeyValue']) exports[name] = (...args) => load()[name](...args);
Object.defineProperty(exports, 'version', { enumerable: true, get: () => load().version });

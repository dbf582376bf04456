// What a bundler gets for undici. It is installed with the threads of the models, which stay outside a bundle too.
const { requireInstalled, resolveInstalled } = require('@engram/kernel/internal/node');

module.exports = requireInstalled('undici', resolveInstalled('@engram/embedder/package.json'));

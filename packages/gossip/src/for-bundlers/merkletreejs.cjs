// What a bundler gets for merkletreejs, which requires modules of Node.js while it loads.
const { withGlobalRequire } = require('@engram/kernel/internal/node');

module.exports = withGlobalRequire(() => require('merkletreejs'));

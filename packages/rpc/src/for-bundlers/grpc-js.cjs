// What a bundler gets for @grpc/grpc-js, which requires modules of Node.js while it loads.
const { withGlobalRequire } = require('@engram/kernel/internal/node');

module.exports = withGlobalRequire(() => require('@grpc/grpc-js'));

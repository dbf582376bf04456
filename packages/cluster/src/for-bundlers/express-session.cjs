// @fastify/session needs nothing of express-session. A `require` inside `try` is the optional import that bundlers understand.
try {
  exports.Store = require('express-session').Store;
} catch (cause) {
  exports.Store = class Store {
    /** Only express-session listens to its store. */
    on() {
      throw new Error('@engram/cluster cannot load express-session. Install both in the same project.', { cause });
    }
  };
}

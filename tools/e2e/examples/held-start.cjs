// Preloaded into the chat. Holds a worker at its start for as long as the file that HOLD names exists.
const { existsSync } = require('node:fs');
const { isMainThread } = require('node:worker_threads');

const { CHAT_NAME, HOLD } = process.env;
if (CHAT_NAME && isMainThread && existsSync(HOLD)) {
  console.log(`${CHAT_NAME} is held as ${process.pid}.`);
  while (existsSync(HOLD)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
}

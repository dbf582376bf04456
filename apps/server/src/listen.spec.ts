import { once } from 'node:events';
import { createServer, get } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import { closeHttp, listenHttp } from './listen.js';

const host = '127.0.0.1';

/** A real server that answers nothing, with a stand-in for the framework around it. */
function silent() {
  const server = createServer();
  onTestFinished(() => server.close().closeAllConnections());
  return {
    server,
    ready: async () => {},
    listen: (options) => once(server.listen(options), 'listening'),
    close: () => once(server.close(), 'close'),
  };
}

test('a port that is taken is told apart from other failures', async () => {
  const first = silent();
  const address = await listenHttp(first, { host, port: 0 });
  await expect(listenHttp(silent(), { host, port: first.server.address().port })).rejects.toMatchObject({
    code: 'address_in_use',
    message: expect.stringContaining(address),
  });
  const failing = { ...silent(), listen: () => Promise.reject(new Error('denied')) };
  await expect(listenHttp(failing, { host, port: 0 })).rejects.toMatchObject({
    code: 'invalid_config',
    message: 'HTTP cannot listen on 127.0.0.1:0: denied.',
  });
});

test('a request that outlasts the time of grace is cut', async () => {
  const http = silent();
  const failed = once(get(`http://${await listenHttp(http, { host, port: 0 })}`, { agent: false }), 'error');
  await once(http.server, 'request');
  await closeHttp(http, 1);
  expect(await failed).toMatchObject([{ code: 'ECONNRESET' }]);
});

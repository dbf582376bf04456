import { onTestFinished } from 'vitest';
import { ScriptedServer, sendJson } from './scripted-server.js';

/** Stands in for the services of a Consul agent in the quick tier, which starts no other program. It ends with the test. */
export async function startScriptedConsul() {
  const services = new Map();
  const state = { status: 200, refuses: '/' };
  const server = await ScriptedServer.start(({ method, path, body }, response) => {
    const last = decodeURIComponent(path.split('/').at(-1)!);
    if (state.status !== 200 && path.includes(state.refuses)) return sendJson(response, {}, state.status);
    if (path.endsWith('/register')) {
      const service = JSON.parse(body);
      services.set(service.ID, service);
      return sendJson(response, {});
    }
    const id = path.includes('/check/pass/') ? last.replace(/:ttl$/, '') : last;
    const service = services.get(id);
    if (method === 'PUT' && path.includes('/deregister/')) services.delete(id);
    sendJson(response, service ?? {}, service ? 200 : 404);
  });
  onTestFinished(() => server[Symbol.asyncDispose]());
  return { server, services, state };
}

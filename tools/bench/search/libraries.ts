/** SQLite and LanceDB are libraries, so each gets a process with a bare HTTP server. */
import { join } from 'node:path';
import { freePorts } from '../../e2e/harness/free-ports.js';
import { httpSearch, postJson } from './http-search.js';
import { missingPackage, packagesDirectory, versions } from './peer-packages.js';
import { startPeerProcess } from './peer-process.js';
import { LIMIT, type Peer } from './search-system.js';

export const sqlite: Peer = { name: 'SQLite', kinds: ['text'], offersAllWords: true, ...library('better-sqlite3') };
export const lancedb: Peer = {
  name: 'LanceDB',
  kinds: ['text', 'vectors'],
  offersAllWords: false,
  ...library('@lancedb/lancedb'),
};

function library(name: keyof typeof versions): Omit<Peer, 'name' | 'kinds' | 'offersAllWords'> {
  const serve = async (directory: string, home: string) => {
    const [port] = await freePorts(1);
    const url = `http://127.0.0.1:${port}`;
    const program = join(import.meta.dirname, 'library-server.mjs');
    const command = [process.execPath, program, packagesDirectory, name, directory, `${port}`] as const;
    return { url, ...(await startPeerProcess(command, home, () => postJson(`${url}/ready`, '{}'))) };
  };
  return {
    missing: () => missingPackage(name),
    version: () => `${name} ${versions[name]}`,
    async fill(directory, kind, batches) {
      const { url, stop } = await serve(directory, directory);
      for (const rows of batches) {
        const objects = rows.map(
          ({ content, vector }) => `{"content":${JSON.stringify(content)}${vector ? `,"vector":${vector}` : ''}}`,
        );
        await postJson(`${url}/add`, `[${objects.join()}]`);
      }
      await postJson(`${url}/index`, JSON.stringify(kind));
      await stop();
    },
    async start(directory, home) {
      const { url, ...server } = await serve(directory, home);
      return {
        ...server,
        ...httpSearch(url, '/search', (query, settings) => ({ ...query, ...settings, limit: LIMIT })),
      };
    },
  };
}

/**
 * A registry on loopback with the packages of this clone, so that they can be installed as by a user. `npm run
 * registry` packs them, prints the commands to type, and serves the packages until Ctrl-C. `node
 * tools/workspace/registry.mjs -- COMMAND` runs one command whose npm uses this registry, and ends with it. `--port
 * N` sets the port. Needs the build.
 *
 * It only serves the scope `@engram`. All other packages come from the configured registry of npm.
 */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { parseArgs } from 'node:util';
import { pack } from './pack.mjs';

/** @returns {Promise<{ url: string, close(): void }>} */
export async function openRegistry(port = 0) {
  const answers = new Map();
  const server = createServer((request, response) => {
    // npm encodes the slash of a scoped name as %2f.
    const answer = answers.get(request.url.replace(/%2f/i, '/'));
    response.writeHead(answer ? 200 : 404).end(answer ?? '{"error":"not found"}');
  }).listen(port, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${server.address().port}/`;
  const tarballs = mkdtempSync(join(tmpdir(), 'engram-registry-'));
  try {
    for (const { manifest, file } of pack(tarballs)) {
      const { name, version } = manifest;
      const tarball = readFileSync(file);
      const path = `${name}/-/${basename(file)}`;
      const dist = {
        tarball: url + path,
        integrity: `sha512-${createHash('sha512').update(tarball).digest('base64')}`,
      };
      answers.set(`/${path}`, tarball);
      answers.set(
        `/${name}`,
        JSON.stringify({ name, 'dist-tags': { latest: version }, versions: { [version]: { ...manifest, dist } } }),
      );
    }
  } catch (error) {
    server.close();
    throw error;
  } finally {
    rmSync(tarballs, { recursive: true, force: true });
  }
  const close = () => {
    server.close();
    server.closeAllConnections();
  };
  return { url, close };
}

if (process.argv[1] === import.meta.filename) {
  const {
    values,
    positionals: [command, ...args],
  } = parseArgs({ options: { port: { type: 'string' } }, allowPositionals: true });
  const { url, close } = await openRegistry(Number(values.port ?? (command ? 0 : 4873)));
  if (command) {
    const child = spawn(command, args, {
      stdio: 'inherit',
      env: { ...process.env, 'npm_config_@engram:registry': url },
      shell: process.platform === 'win32',
    });
    child.once('error', (error) => console.error(`${command} cannot be run: ${error.message}`));
    child.once('close', (status) => {
      process.exitCode = status ?? 1;
      close();
    });
  } else {
    console.log(`In an empty directory:

  echo '@engram:registry=${url}' > .npmrc
  npm install @engram/server
  npx --no engram start

Ctrl-C ends the registry.`);
    process.once('SIGINT', close).once('SIGTERM', close);
  }
}

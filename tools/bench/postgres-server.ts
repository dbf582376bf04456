/** Makes and runs PostgreSQL servers for the benchmarks. */
import { execFileSync, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { chownSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { freePorts } from '../e2e/harness/free-ports.js';
import { missingPackage, requirePackage } from './search/peer-packages.js';
import { startPeerProcess } from './search/peer-process.js';

export interface PostgresServer {
  readonly pid: number;
  readonly port: number;
  connect(): Promise<Client>;
  stop(): Promise<unknown>;
}

export interface Statement {
  readonly name?: string;
  readonly text: string;
  readonly values: readonly unknown[];
}

export interface Client {
  connect(): Promise<void>;
  query(statement: string | Statement): Promise<{ rows: { content: string }[] }>;
  on(event: 'error', listener: () => void): void;
}

/** PostgreSQL refuses to run as root. */
const user = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined;

export function missingPostgres(): string | undefined {
  return programs() === undefined
    ? 'PostgreSQL with pgvector is not on the path (Debian 13: apt-get install postgresql-17-pgvector; conda-forge: postgresql pgvector)'
    : missingPackage('pg');
}

export function postgresVersion(): string {
  return execFileSync(join(programs()!, 'postgres'), ['--version'], { env: {}, encoding: 'utf8' }).trim();
}

/** Makes an empty database, or a standby of a running server. */
export function initialize(directory: string, primary?: { readonly directory: string; readonly port: number }): void {
  const passwordFile = join(directory, 'password');
  const password = primary ? readFileSync(join(primary.directory, 'password'), 'utf8') : randomUUID();
  writeFileSync(passwordFile, password, { mode: 0o600 });
  if (user) for (const path of [directory, passwordFile]) chownSync(path, user.uid, user.gid);
  const [program, options] = primary
    ? ['pg_basebackup', `-h 127.0.0.1 -p ${primary.port} --write-recovery-conf --checkpoint=fast`]
    : ['initdb', '-A scram-sha-256 --pwfile=password -E UTF8 --no-locale'];
  execFileSync(join(programs()!, program), `-D db -U bench --no-sync ${options}`.split(' '), {
    ...user,
    cwd: directory,
    env: { HOME: directory, PGPASSWORD: password },
    stdio: 'pipe',
  });
}

export async function serve(
  directory: string,
  buffersMb: number,
  settings: readonly string[],
): Promise<PostgresServer> {
  const [port] = await freePorts(1);
  const { Client } = requirePackage('pg') as { Client: new (options: object) => Client & { end(): Promise<void> } };
  const password = readFileSync(join(directory, 'password'), 'utf8');
  const connect = async () => {
    const db = new Client({ host: '127.0.0.1', port, user: 'bench', password, database: 'postgres', ssl: false });
    // The stop of the server ends its connections.
    db.on('error', () => undefined);
    await db.connect();
    return db;
  };
  const options = [
    '-D',
    'db',
    '-p',
    `${port}`,
    '-B',
    `${buffersMb}MB`,
    ...['listen_addresses=127.0.0.1', 'unix_socket_directories=', ...settings].flatMap((setting) => ['-c', setting]),
  ];
  const probe = async (): Promise<void> => (await connect()).end();
  return {
    connect,
    port: port!,
    ...(await startPeerProcess([join(programs()!, 'postgres'), ...options], directory, probe, user)),
  };
}

/** The directory of an installation that has pgvector. Debian's are not on the path. */
function programs(): string | undefined {
  const debian = '/usr/lib/postgresql';
  const installed = existsSync(debian) ? readdirSync(debian).map((version) => join(debian, version, 'bin')) : [];
  return [...(process.env['PATH'] ?? '').split(delimiter), ...installed].find((directory) => {
    if (!existsSync(join(directory, 'postgres'))) return false;
    const { stdout } = spawnSync(join(directory, 'pg_config'), ['--sharedir'], { env: {}, encoding: 'utf8' });
    return existsSync(join((stdout ?? '').trim(), 'extension/vector.control'));
  });
}

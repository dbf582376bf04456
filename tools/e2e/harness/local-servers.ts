/** Real servers for discovery and backups, started on loopback. */
import { spawn, spawnSync } from 'node:child_process';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { request } from 'undici';
import { endWithThisProcess } from './end-with-this-process.js';
import { freePorts } from './free-ports.js';

export interface LocalServer {
  /** `127.0.0.1:port`. */
  readonly address: string;
  readonly pid: number;
  /** Kills the server, as a power failure would. */
  stop(): Promise<void>;
}

/** Debian installs servers in directories that are not on the path of a user. */
const environment = {
  ...process.env,
  PATH: `${process.env['PATH'] ?? ''}:/usr/sbin:/sbin`,
  ETCD_UNSUPPORTED_ARCH: process.arch,
};

/** Why a server cannot be started on this machine. Undefined if it can. */
export function missing(program: 'dnsmasq' | 'etcd'): string | undefined {
  if (spawnSync(program, ['--version'], { env: environment }).error === undefined) return undefined;
  return `${program} is not installed here (Debian: apt-get install ${program === 'etcd' ? 'etcd-server' : 'dnsmasq-base'})`;
}

/** Why SeaweedFS, a store with the interface of S3, cannot be started on this machine. Undefined if it can. */
export const missingS3 =
  spawnSync('weed', ['version'], { env: environment }).error === undefined
    ? undefined
    : 'weed, the command of SeaweedFS, is not installed (conda-forge: seaweedfs)';

/** An S3-compatible store, and the environment with which the SDK finds it. */
export interface S3Server extends LocalServer {
  readonly environment: Readonly<Record<string, string>>;
}

/** Starts a store with a bucket `backups`. */
export async function startS3(): Promise<S3Server> {
  const directory = mkdtempSync(join(tmpdir(), 'engram-s3-'));
  const names = ['master.port', 'master.port.grpc', 'volume.port', 'volume.port.grpc', 'filer.port', 'filer.port.grpc'];
  const [s3Port, s3GrpcPort, ...ports] = (await freePorts(names.length + 2)) as [number, number, ...number[]];
  const credentials = { accessKey: 'engram', secretKey: 'engram-secret' };
  const identities = [{ name: 'engram', credentials: [credentials], actions: ['Admin'] }];
  writeFileSync(join(directory, 's3.json'), JSON.stringify({ identities }));
  const address = `127.0.0.1:${s3Port}`;
  const command = [
    'weed',
    'server',
    `-dir=${directory}`,
    '-ip=127.0.0.1',
    '-ip.bind=127.0.0.1',
    ...names.map((name, at) => `-${name}=${ports[at]}`),
    '-master.volumeSizeLimitMB=64',
    '-s3',
    `-s3.port=${s3Port}`,
    `-s3.port.grpc=${s3GrpcPort}`,
    '-s3.port.iceberg=0',
    `-s3.config=${join(directory, 's3.json')}`,
  ];
  const { S3Client, CreateBucketCommand } = await import('@aws-sdk/client-s3');
  const client = new S3Client({
    region: 'us-east-1',
    endpoint: `http://${address}`,
    forcePathStyle: true,
    maxAttempts: 1,
    credentials: { accessKeyId: credentials.accessKey, secretAccessKey: credentials.secretKey },
  });
  const server = await start(
    command,
    address,
    () => client.send(new CreateBucketCommand({ Bucket: 'backups' })),
    () => rmSync(directory, { recursive: true, force: true }),
  );
  return {
    ...server,
    environment: {
      AWS_REGION: 'us-east-1',
      AWS_ENDPOINT_URL_S3: `http://${address}`,
      AWS_ACCESS_KEY_ID: credentials.accessKey,
      AWS_SECRET_ACCESS_KEY: credentials.secretKey,
    },
  };
}

/** Answers only for the domain `test`, from configuration lines such as `host-record=n1.test,127.0.0.1`. */
export async function startDnsmasq(lines: readonly string[]): Promise<LocalServer> {
  const [port] = (await freePorts(1)) as [number];
  const address = `127.0.0.1:${port}`;
  const resolver = new Resolver({ timeout: 100, tries: 1 });
  resolver.setServers([address]);
  const options = [
    'no-resolv',
    'no-hosts',
    'no-poll',
    'bind-interfaces',
    'local=/test/',
    'host-record=ready.test,127.0.0.1',
    'listen-address=127.0.0.1',
    `port=${port}`,
    ...lines,
  ];
  const command = [
    'dnsmasq',
    '--keep-in-foreground',
    '--user=',
    '--group=',
    '--pid-file=',
    '--log-facility=-',
    '--conf-file=/dev/null',
    ...options.map((option) => `--${option}`),
  ];
  return start(command, address, () => resolver.resolve4('ready.test'));
}

/** Uses its own data directory, which is removed with the server. */
export async function startEtcd(): Promise<LocalServer> {
  const [clientPort, peerPort] = (await freePorts(2)) as [number, number];
  const dataDirectory = mkdtempSync(join(tmpdir(), 'engram-etcd-'));
  const removeData = (): void => rmSync(dataDirectory, { recursive: true, force: true });
  return startEtcdMember({ name: 'local', dataDirectory, clientPort, peerPorts: { local: peerPort } }, removeData);
}

export interface EtcdMember {
  readonly name: string;
  /** A member that starts again with its data continues where it was killed. */
  readonly dataDirectory: string;
  readonly clientPort: number;
  /** The ports between the members, by the names of all members of the cluster. */
  readonly peerPorts: Readonly<Record<string, number>>;
}

/** Resolves when the member knows a leader. So the members of a new cluster must be started together. */
export async function startEtcdMember(
  { name, dataDirectory, clientPort, peerPorts }: EtcdMember,
  cleanUp?: () => void,
): Promise<LocalServer> {
  const address = `127.0.0.1:${clientPort}`;
  const client = `http://${address}`;
  const urlOf = (member: string): string => `http://127.0.0.1:${peerPorts[member]}`;
  const options = {
    name,
    'data-dir': dataDirectory,
    'listen-client-urls': client,
    'advertise-client-urls': client,
    'listen-peer-urls': urlOf(name),
    'initial-advertise-peer-urls': urlOf(name),
    'initial-cluster': Object.keys(peerPorts)
      .map((member) => `${member}=${urlOf(member)}`)
      .join(','),
    logger: 'zap',
    'log-level': 'error',
  };
  const command = ['etcd', ...Object.entries(options).map(([option, value]) => `--${option}=${value}`)];
  const isHealthy = async (): Promise<void> => {
    const { statusCode, body } = await request(`${client}/health`);
    await body.dump();
    if (statusCode !== 200) throw new Error(`it answers ${statusCode}`);
  };
  // A variable `ETCD_…` of the user would change its configuration.
  const { PATH, ETCD_UNSUPPORTED_ARCH } = environment;
  return start(command, address, isHealthy, cleanUp, { PATH, ETCD_UNSUPPORTED_ARCH, HOME: dataDirectory });
}

/** How long a server may take until its first answer. */
const startLimitMs = 20_000;

async function start(
  [program = '', ...args]: readonly string[],
  address: string,
  asked: () => Promise<unknown>,
  cleanUp: () => void = () => undefined,
  env: NodeJS.ProcessEnv = environment,
): Promise<LocalServer> {
  const child = spawn(program, args, { env, stdio: ['ignore', 'ignore', 'pipe'] });
  endWithThisProcess(child);
  let output = '';
  child.stderr.on('data', (text: Buffer) => (output = (output + text.toString()).slice(-8_192)));
  const ended = once(child, 'exit');
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL');
    await ended;
    cleanUp();
  };
  for (
    const until = performance.now() + startLimitMs;
    performance.now() < until && child.exitCode === null;
    await pause(20)
  ) {
    if (
      await asked().then(
        () => true,
        () => false,
      )
    )
      return { address, pid: child.pid!, stop };
  }
  await stop();
  throw new Error(`${program} does not answer at ${address}:\n${output}`);
}

/** The environment and the volumes that a pod asks for. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { api, core } from './control-plane.js';
import type { Environment } from './programs.js';

export interface Pod {
  readonly metadata: { name: string; uid: string; deletionGracePeriodSeconds?: number };
  readonly spec: { containers: [Container]; volumes?: Volume[] };
}

interface Container {
  readonly image: string;
  readonly command?: string[];
  readonly args?: string[];
  readonly env: { name: string; value?: string; valueFrom?: Source }[];
  readonly ports?: { name: string; containerPort: number }[];
  readonly volumeMounts?: { name: string; mountPath: string }[];
  readonly readinessProbe?: {
    httpGet: { scheme: string; path: string; port: number | string };
    periodSeconds: number;
    timeoutSeconds: number;
    failureThreshold: number;
  };
  readonly lifecycle?: { preStop: { exec: { command: [string, ...string[]] } } };
}

type Key = { name: string; key: string; optional?: boolean };
type Source = { fieldRef?: { fieldPath: string }; secretKeyRef?: Key; configMapKeyRef?: Key };
type Volume = {
  name: string;
  persistentVolumeClaim?: { claimName: string };
  secret?: { secretName: string; items?: { key: string; path: string }[] };
};

/** Creates the volumes below `home`. Nothing is mounted: a variable or argument that names a mount point gets its directory instead. */
export async function processOf(
  { metadata, spec }: Pod,
  ip: string,
  home: string,
): Promise<{ env: Environment; args: string[] }> {
  const [{ env: variables, args = [], volumeMounts = [] }] = spec.containers;
  const fields: Environment = { 'metadata.name': metadata.name, 'status.podIP': ip };
  const directories: Environment = {};
  for (const volume of spec.volumes ?? []) directories[volume.name] = await createVolume(volume, metadata.uid, home);
  const env: Environment = {};
  for (const { name, value = '', valueFrom } of variables) {
    const text = valueFrom
      ? await valueOf(valueFrom, fields)
      : value.replaceAll(/\$\((\w+)\)/g, (reference, earlier: string) => env[earlier] ?? reference);
    if (text !== undefined) env[name] = mounted(text);
  }
  return { env, args: args.map(mounted) };

  function mounted(text: string): string {
    const mount = volumeMounts.find(({ mountPath }) => `${text}/`.startsWith(`${mountPath}/`));
    return mount ? directories[mount.name] + text.slice(mount.mountPath.length) : text;
  }
}

async function createVolume(
  { name, persistentVolumeClaim, secret }: Volume,
  pod: string,
  home: string,
): Promise<string> {
  const directory = join(home, 'volumes', persistentVolumeClaim?.claimName ?? join(pod, name));
  mkdirSync(directory, { recursive: true });
  if (secret) {
    const data = await dataOf('secrets', secret.secretName);
    for (const { key, path } of secret.items ?? Object.keys(data).map((each) => ({ key: each, path: each })))
      writeFileSync(join(directory, path), data[key]!, { encoding: 'base64', mode: 0o440 });
  }
  return directory;
}

async function valueOf(
  { fieldRef, secretKeyRef, configMapKeyRef }: Source,
  fields: Environment,
): Promise<string | undefined> {
  if (fieldRef) return fields[fieldRef.fieldPath];
  const { name, key, optional } = secretKeyRef ?? configMapKeyRef!;
  const value = (await dataOf(secretKeyRef ? 'secrets' : 'configmaps', name))[key];
  if (value === undefined && !optional) throw new Error(`a pod needs the key ${key} of ${name}`);
  return value && secretKeyRef ? Buffer.from(value, 'base64').toString() : value;
}

async function dataOf(kind: string, name: string): Promise<Environment> {
  return (await api<{ data: Environment }>('GET', `${core}/${kind}/${name}`))?.data ?? {};
}

import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { clusterEnvironment } from './cluster-processes.js';
import { engramCommand } from './server-process.js';

/** The certificates of `engram-1` to `engram-3`, which `engram certs` makes. */
export class ClusterCertificates {
  readonly directory = mkdtempSync(join(tmpdir(), 'engram-certificates-'));

  constructor() {
    const nodes = ['engram-1', 'engram-2', 'engram-3'].flatMap((name) => ['--node', name]);
    run('create', '--out', this.directory, '--cluster', clusterEnvironment.ENGRAM_CLUSTER_NAME, ...nodes);
  }

  renew(node: string): void {
    run('renew', this.directory, '--node', node);
  }

  revoke(node: string): void {
    run('revoke', this.directory, '--node', node);
  }

  /** With it, a node speaks TLS to the others. */
  readonly environmentOf = (node: string): Readonly<Record<string, string>> => ({
    ENGRAM_CLUSTER_TLS_CA_FILE: join(this.directory, 'ca.crt'),
    ENGRAM_CLUSTER_TLS_CRL_FILE: join(this.directory, 'ca.crl'),
    ENGRAM_CLUSTER_TLS_CERT_FILE: join(this.directory, `${node}.crt`),
    ENGRAM_CLUSTER_TLS_KEY_FILE: join(this.directory, `${node}.key`),
  });

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }
}

function run(...command: readonly string[]): void {
  const [node, options] = [process.execPath, { encoding: 'utf8' }] as const;
  const { status, stderr } = spawnSync(node, [...engramCommand('build'), 'certs', ...command], options);
  if (status !== 0) throw new Error(`engram certs ${command.join(' ')} failed: ${stderr}`);
}

import type { Command } from 'commander';
import { InvalidArgumentError } from 'commander';
import { isClusterId, isNodeId } from '@engram/kernel/internal/core';
import type { CertificateFacts } from '../../certs/describe-certificates.js';
import type { NamedNode } from '../../certs/certificate-directory.js';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { UsageError } from '@engram/common/usage-error';
import { collect, readCount } from '../connection/remote.js';
import { renderTable } from '@engram/terminal/tables';
import { localDay } from '../local-times.js';

interface CreateOptions {
  readonly out: string;
  readonly node: readonly NamedNode[];
  readonly cluster?: string;
  readonly days: number;
}

interface RenewOptions {
  readonly node?: readonly string[];
  readonly days: number;
}

const daysDefault = 365;

export function certsCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  const certs = program.command('certs').description('create, renew, revoke and check the certificates of a cluster');
  certs
    .command('create')
    .description('create a CA if there is none, and a certificate and key for each node')
    .requiredOption('-o, --out <dir>', 'directory for the files; keep it away from the nodes')
    .requiredOption(
      '-n, --node <id=names>',
      'node id, and the names and addresses that clients call it by, such as n1=10.0.0.5,n1.example; may be repeated',
      (text: string, before?: readonly NamedNode[]) => [...(before ?? []), readNode(text)],
    )
    .option(
      '--cluster <name>',
      'cluster.name of the nodes (default: as the certificates there say, or engram)',
      readCluster,
    )
    .option('--days <days>', 'how long the certificates of nodes are valid', readDays, daysDefault)
    .action(async ({ out, node, cluster, days }: CreateOptions) => {
      const twice = node.find(({ node: id }, index) => node.findIndex((other) => other.node === id) !== index);
      if (twice !== undefined)
        throw new UsageError(`--node names ${twice.node} twice`, 'Separate the names of one node by commas.');
      const { createCertificates } = await import('../../certs/certificate-directory.js');
      const written = await createCertificates(out, node, {
        ...(cluster !== undefined && { cluster }),
        days,
        nowMs: Date.now(),
      });
      print(cli.stdout, [...written.map((file) => `wrote ${file}`), ...nextSteps(out, node)].join('\n'));
    });
  certs
    .command('renew')
    .description('replace the certificates and keys of nodes by new ones for the same names')
    .argument('<dir>', 'directory that `engram certs create` has written')
    .option('-n, --node <id>', 'only this node; may be repeated', collect)
    .option('--days <days>', 'how long the new certificates are valid', readDays, daysDefault)
    .action(async (directory: string, { node = [], days }: RenewOptions) => {
      const { renewCertificates } = await import('../../certs/certificate-directory.js');
      const written = await renewCertificates(directory, node, { days, nowMs: Date.now() });
      print(
        cli.stdout,
        [
          ...written.map((file) => `replaced ${file}`),
          '',
          'Copy them over those of the nodes. Running nodes use them within half a minute.',
        ].join('\n'),
      );
    });
  certs
    .command('revoke')
    .description('put the certificates of nodes on the revocation list, so that other nodes refuse them')
    .argument('<dir>', 'directory that `engram certs create` has written')
    .requiredOption(
      '-n, --node <id>',
      'node whose certificates to revoke, including replaced ones; may be repeated',
      collect,
    )
    .action(async (directory: string, { node }: { readonly node: readonly string[] }) => {
      const { revokeNodes } = await import('../../certs/certificate-directory.js');
      const list = await revokeNodes(directory, node, Date.now());
      print(
        cli.stdout,
        [
          `replaced ${list}`,
          '',
          `Copy it over ca.crl on all nodes. Running nodes refuse ${node.join(', ')} within half a minute.`,
          'A node that stays needs a new certificate first: `engram certs renew`.',
        ].join('\n'),
      );
    });
  certs
    .command('show')
    .description('print the subjects, expiry and problems of certificates')
    .argument('<path>', 'file, or directory with .crt and .pem files')
    .option('--json', 'print JSON for scripts')
    .addHelpText('after', '\nExit codes: 0 all are fine; 3 one has a problem.')
    .action(async (path: string, { json }: { readonly json?: boolean }) => {
      const { describeCertificates } = await import('../../certs/describe-certificates.js');
      const facts = describeCertificates(path, Date.now());
      print(cli.stdout, json === true ? jsonText(facts) : tableOf(facts));
      exit(facts.some(({ problems }) => problems.length > 0) ? exitCodes.degraded : exitCodes.ok);
    });
}

function nextSteps(directory: string, nodes: readonly NamedNode[]): readonly string[] {
  const id = nodes[0]!.node;
  return [
    '',
    `Copy ca.crt, ca.crl, ${id}.crt and ${id}.key to ${id}${nodes.length > 1 ? ', and those of the other nodes to them,' : ''} and keep ca.key here. Then set there, for example:`,
    '',
    '  [server.tls]',
    `  cert_file = "/etc/engram/${id}.crt"`,
    `  key_file = "/etc/engram/${id}.key"`,
    '',
    '  [cluster.tls]',
    '  ca_file = "/etc/engram/ca.crt"',
    '  crl_file = "/etc/engram/ca.crl"',
    '',
    `Clients trust them with \`--ca ${directory}/ca.crt\` or ENGRAM_CA.`,
  ];
}

function tableOf(facts: readonly CertificateFacts[]): string {
  return renderTable(
    ['file', 'of', 'names', 'expires', 'problems'],
    facts.map(({ file, of, name, cluster, names, expires, expires_in_days: days, problems }) => [
      file,
      of === 'node' ? `node ${name} of ${cluster}` : of === 'authority' ? 'authority' : name,
      names.join(', '),
      `${localDay(expires)} (${days} days)`,
      problems.join('; ') || 'none',
    ]),
  );
}

function readNode(text: string): NamedNode {
  const [node = '', names = ''] = text.split('=', 2);
  const given = names
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '');
  if (!isNodeId(node) || node === 'ca')
    throw new InvalidArgumentError('Write the id of the node first, as in n1=10.0.0.5,n1.example.');
  const wrong = given.find((name) => !/^[A-Za-z0-9.:_-]+$/.test(name));
  if (wrong !== undefined)
    throw new InvalidArgumentError(`${JSON.stringify(wrong)} is neither a name nor an address without a port.`);
  return { node, names: given };
}

function readCluster(text: string): string {
  if (!isClusterId(text)) throw new InvalidArgumentError('Write cluster.name as it appears in the configuration.');
  return text;
}

function readDays(text: string): number {
  const days = readCount(text);
  if (days < 1 || days > 3_650) throw new InvalidArgumentError('Write a number of days from 1 to 3650.');
  return days;
}

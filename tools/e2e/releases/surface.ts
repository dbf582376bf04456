/**
 * What the programs of a built checkout offer, as one line for each command, flag, route, field, key and metric. A
 * later release has at least the same lines.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { startServerProcess } from '../harness/server-process.js';
import { root } from './releases.js';
import { routesOf, type OpenApi } from './routes.js';

export async function surfaceOf(checkout: string): Promise<string[]> {
  const lines = [
    ...(await commandsOf(checkout, 'packages/cli', 'src/commands/program.ts')),
    ...(await commandsOf(checkout, 'apps/netsim', 'src/cli/program.ts')),
    ...(await keysOf(checkout)),
    ...(await metricsOf(checkout)),
    ...routesOf(JSON.parse(readFileSync(join(checkout, 'docs/openapi.json'), 'utf8')) as OpenApi),
    ...protoOf(checkout),
  ];
  return [...new Set(lines)].sort();
}

async function load<Module>(checkout: string, file: string): Promise<Module> {
  return (await import(pathToFileURL(join(checkout, file)).href)) as Module;
}

/** Not every release exports its tree of commands, so it is caught where the program begins to parse. */
async function commandsOf(checkout: string, folder: string, file: string): Promise<string[]> {
  const { runCli } = await load<{ runCli(argv: string[], cli: object, host: object): Promise<unknown> }>(
    checkout,
    join(folder, file),
  );
  const { prototype } = (createRequire(join(checkout, folder, 'package.json'))('commander') as CommanderModule).Command;
  const { parseAsync } = prototype;
  const lines: string[] = [];
  prototype.parseAsync = async function (this: Command): Promise<Command> {
    lines.push(...flagsOf(this, `command ${this.name()}`));
    return this;
  };
  try {
    await runCli([], { stdout: process.stdout, stderr: process.stderr, env: {} }, {});
  } finally {
    prototype.parseAsync = parseAsync;
  }
  if (lines.length === 0) throw new Error(`found no commands of ${folder}`);
  return lines;
}

/** What is read of the version of commander that a checkout has. */
interface Command {
  name(): string;
  aliases(): string[];
  parseAsync(): Promise<Command>;
  readonly commands: readonly Command[];
  readonly _defaultCommandName?: string | null;
  readonly registeredArguments: readonly { variadic: boolean; required: boolean; argChoices?: string[] }[];
  readonly options: readonly { short?: string; long?: string; required: boolean; argChoices?: string[] }[];
}

interface CommanderModule {
  readonly Command: { readonly prototype: Command };
}

function flagsOf(command: Command, path: string): string[] {
  return [
    path,
    ...command.registeredArguments.flatMap(({ variadic, required, argChoices = [] }, index) => [
      `${path} argument ${index + 1}`,
      ...(variadic ? [`${path} argument ${index + 1} repeats`] : []),
      ...(required ? [] : [`${path} argument ${index + 1} is optional`]),
      ...argChoices.map((choice) => `${path} argument ${index + 1} = ${choice}`),
    ]),
    ...command.options.flatMap(({ short, long, required, argChoices = [] }) => [
      ...[short, long].flatMap((flag) => (flag === undefined ? [] : `${path} ${flag}${required ? ' VALUE' : ''}`)),
      ...argChoices.map((choice) => `${path} ${long!} = ${choice}`),
    ]),
    // The default subcommand takes the flags that are given to its parent.
    ...command.commands.flatMap((each) => (each.name() === command._defaultCommandName ? flagsOf(each, path) : [])),
    ...command.commands.flatMap((each) =>
      [each.name(), ...each.aliases()].flatMap((name) => flagsOf(each, `${path} ${name}`)),
    ),
  ];
}

async function keysOf(checkout: string): Promise<string[]> {
  const config = <Module>(file: string): Promise<Module> => load(checkout, `packages/cli/src/config/${file}.ts`);
  const { keys } = await config<{ keys: ReadonlyMap<string, unknown> }>('keys');
  const { aliases } = await config<{ aliases: ReadonlyMap<string, unknown> }>('aliases');
  const { otherVariables } = await config<{ otherVariables: object }>('environment');
  return [
    ...[...keys.keys(), ...aliases.keys()].map((path) => `key ${path}`),
    ...Object.keys(otherVariables).map((name) => `variable ${name}`),
  ];
}

/** Engram's own metrics come from their definitions, those of the process from a running node. */
async function metricsOf(checkout: string): Promise<string[]> {
  const { metricDefinitions } = await load<{ metricDefinitions: Record<string, { type: string; labels?: object }> }>(
    checkout,
    'packages/api/src/metrics/definitions.ts',
  );
  const defined = Object.entries(metricDefinitions).flatMap(([name, { type, labels = {} }]) => [
    `metric ${name} ${type}`,
    ...Object.keys(labels).map((label) => `metric ${name} label ${label}`),
  ]);
  const dataDirectory = mkdtempSync(join(tmpdir(), 'engram-surface-'));
  const node = await startServerProcess({ dataDirectory, from: { checkout } });
  try {
    const scraped = await (await fetch(`${node.url}/metrics`)).text();
    return [...defined, ...[...scraped.matchAll(/^# TYPE (.+)$/gm)].map(([, metric]) => `metric ${metric!}`)];
  } finally {
    await node.kill('SIGKILL');
    rmSync(dataDirectory, { recursive: true, force: true, maxRetries: 5 });
  }
}

interface ProtoScope {
  readonly name: string;
  readonly field?: readonly { name: string; number: number; label: string; type: string; typeName?: string }[];
  readonly value?: readonly { name: string; number: number }[];
  readonly method?: readonly {
    name: string;
    inputType: string;
    outputType: string;
    clientStreaming?: boolean;
    serverStreaming?: boolean;
  }[];
  readonly messageType?: readonly ProtoScope[];
  readonly nestedType?: readonly ProtoScope[];
  readonly enumType?: readonly ProtoScope[];
  readonly service?: readonly ProtoScope[];
}

function protoOf(checkout: string): string[] {
  const image = execFileSync(
    process.execPath,
    [
      join(root, 'node_modules/@bufbuild/buf/bin/buf'),
      'build',
      '--exclude-source-info',
      '--exclude-imports',
      '-o',
      '-#format=json',
    ],
    { cwd: join(checkout, 'packages/rpc'), encoding: 'utf8' },
  );
  const { file } = JSON.parse(image) as { file: (ProtoScope & { package: string })[] };
  return file.flatMap((each) => protoLines(each, `proto ${each.package}`));
}

function protoLines(scope: ProtoScope, path: string): string[] {
  const { field = [], value = [], method = [], messageType = [], nestedType = [], enumType = [], service = [] } = scope;
  const stream = (isStream = false): string => (isStream ? 'stream ' : '');
  return [
    ...field.map(
      ({ name, number, label, type, typeName }) =>
        `${path}.${name} = ${number} ${label === 'LABEL_REPEATED' ? 'repeated ' : ''}${typeName ?? type}`,
    ),
    ...value.map(({ name, number }) => `${path}.${name} = ${number}`),
    ...method.map(
      (each) =>
        `${path}/${each.name}(${stream(each.clientStreaming)}${each.inputType}) ${stream(each.serverStreaming)}${each.outputType}`,
    ),
    ...[...messageType, ...nestedType, ...enumType, ...service].flatMap((each) =>
      protoLines(each, `${path}.${each.name}`),
    ),
  ];
}

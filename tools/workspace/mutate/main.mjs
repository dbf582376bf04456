/** `npm run mutate`: Stryker plants bugs in the files that decide safety, and this prints those that no short test notices. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative, resolve, sep } from 'node:path';
import { parseArgs } from 'node:util';
import { root } from '../ensure-installed.mjs';
import { installNode, installTool } from '../node-versions.mjs';
import { isSampled } from './sample.mjs';
import { subjects } from './subjects.mjs';

const STRYKER = '10.1.1';
const USAGE = `Usage: npm run mutate -- [SUBJECT | FILE]… [--sample PERCENT] [--seed TEXT] [--tests-ms MS] [--specs GLOB]…

  SUBJECT     ${Object.keys(subjects).join(', ')}; all of them by default
  --sample    the share of the mutants that is tried (100)
  --seed      chooses the sample (1)
  --tests-ms  how long the tests of one mutant may take together; the shortest run first (500)
  --specs     the spec files to run, instead of all quick ones of the file's package`;

const { values, positionals } = parseArguments();
const files = (positionals.length > 0 ? positionals : Object.keys(subjects)).flatMap(filesOf);
const tool = await installTool('@stryker-mutator/core', STRYKER);
// Stryker needs Node.js 22.
const node = Number.parseInt(process.versions.node) >= 22 ? process.execPath : join(await installNode('24'), 'node');
const folder = join(root, '.cache/mutate');
mkdirSync(folder, { recursive: true });

const counts = { noticed: 0, survived: 0, unreached: 0 };
for (const name of new Set(files.map((file) => file.split('/')[1]))) print(mutate(name));
console.log(
  `\n${counts.noticed} mutants were noticed, ${counts.survived} survived, and no short test reaches ${counts.unreached}.`,
);

function parseArguments() {
  const text = (fallback) => ({ type: 'string', default: fallback });
  const options = {
    sample: text('100'),
    seed: text('1'),
    'tests-ms': text('500'),
    specs: { type: 'string', multiple: true },
    help: { type: 'boolean' },
  };
  try {
    const parsed = parseArgs({ options, allowPositionals: true });
    if (parsed.values.help) exit(USAGE, 0);
    if (!(parsed.values.sample > 0 && parsed.values.sample <= 100))
      throw new Error('--sample must be above 0 and at most 100.');
    if (!(parsed.values['tests-ms'] > 0)) throw new Error('--tests-ms must be a positive number.');
    return parsed;
  } catch (error) {
    exit(`${error.message}\n\n${USAGE}`, 2);
  }
}

function filesOf(word) {
  if (Object.hasOwn(subjects, word)) return subjects[word].map((pattern) => `packages/${pattern}`);
  const file = relative(root, resolve(root, word)).replaceAll(sep, '/');
  if (!/^packages\/.*\.ts$/.test(file) || !existsSync(join(root, file)))
    exit(`${word} is neither a subject nor a source file of a package.\n\n${USAGE}`, 2);
  return [file];
}

/** Each package has a run of its own, because a rule must have its test in the package that has the rule. */
function mutate(name) {
  const [configFile, reportFile] = ['config', 'report'].map((kind) => join(folder, `${name}.${kind}.json`));
  const config = {
    mutate: [...files.filter((file) => file.startsWith(`packages/${name}/`)), '!**/*.{spec,laws}.ts'],
    mutator: { excludedMutations: ['StringLiteral', 'ObjectLiteral', 'ArrayDeclaration', 'OptionalChaining', 'Regex'] },
    plugins: [join(import.meta.dirname, 'runner.mjs')],
    testRunner: 'short-tests',
    testRunnerNodeArgs: [
      '--conditions=@engram/source',
      `--import=${new URL('../typescript.mjs', import.meta.url).href}`,
    ],
    shortTests: {
      specs: values.specs ?? [`packages/${name}/**/*.{spec,laws}.ts`],
      testsMs: Number(values['tests-ms']),
      share: values.sample / 100,
      seed: values.seed,
    },
    // The runner never loads a module again, so it cannot try a mutant that acts while a module loads.
    ignoreStatic: true,
    ignorePatterns: [
      '/*',
      '!/package.json',
      '!/test-tier.ts',
      '!/test-inputs.ts',
      '!/test-syncs.ts',
      '!/docs',
      '!/packages',
      '/packages/*',
      `!/packages/${name}`,
      'dist',
      'out-tsc',
    ],
    // Stryker rewrites this file with the compiler's API. No test needs it.
    tsconfigFile: 'none',
    disableTypeChecks: false,
    tempDirName: join(folder, 'sandboxes'),
    cleanTempDir: 'always',
    concurrency: 1,
    timeoutMS: 120_000,
    dryRunTimeoutMinutes: 30,
    reporters: ['json'],
    jsonReporter: { fileName: reportFile },
    logLevel: 'warn',
    warnings: false,
  };
  writeFileSync(configFile, JSON.stringify(config));
  rmSync(reportFile, { force: true });
  const program = join(tool, 'node_modules/@stryker-mutator/core/bin/stryker.js');
  const { status } = spawnSync(node, [program, 'run', configFile], {
    cwd: root,
    stdio: 'inherit',
    env: { ...process.env, TEST_TIER: 'quick' },
  });
  if (status !== 0) exit(`Stryker failed in packages/${name}.`, 1);
  return JSON.parse(readFileSync(reportFile, 'utf8'));
}

function print(report) {
  for (const [file, { source, mutants }] of Object.entries(report.files)) {
    const lines = source.split('\n');
    for (const mutant of mutants.sort((a, b) => a.location.start.line - b.location.start.line)) {
      if (!isSampled(mutant, { share: values.sample / 100, seed: values.seed })) continue;
      if (mutant.status === 'Killed' || mutant.status === 'Timeout') counts.noticed++;
      if (mutant.status !== 'Survived' && mutant.status !== 'NoCoverage') continue;
      const outcome = mutant.testsCompleted > 0 ? 'survived' : 'unreached';
      counts[outcome]++;
      const { start, end } = mutant.location;
      const original = lines[start.line - 1].slice(
        start.column - 1,
        start.line === end.line ? end.column - 1 : undefined,
      );
      console.log(
        `${file}:${start.line} ${outcome}: ${original} → ${mutant.replacement.replace(/\s+/g, ' ').slice(0, 100)}`,
      );
    }
  }
}

function exit(message, code) {
  console.error(message);
  process.exit(code);
}

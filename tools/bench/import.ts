/** The CPU time and RAM of importing `@engram/cluster`, beside other built checkouts: `npm run bench -- import [CHECKOUT…]`. */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { median } from './ratio.js';

const ROUNDS = 7;

interface Cost {
  readonly cpuMs: number;
  readonly residentMb: number;
}

const program = `
  const [cpu, resident] = [process.cpuUsage(), process.memoryUsage.rss()];
  await import(process.argv[1]);
  const { user, system } = process.cpuUsage(cpu);
  console.log(JSON.stringify({ cpuMs: (user + system) / 1e3, residentMb: (process.memoryUsage.rss() - resident) / 1e6 }));`;

const builds = [resolve(import.meta.dirname, '../..'), ...process.argv.slice(2)].map((checkout) => {
  const file = resolve(checkout, 'packages/cluster/dist/index.js');
  if (existsSync(file)) return { checkout, url: pathToFileURL(file).href, costs: [] as Cost[] };
  console.error(`${file} is missing. Name only checkouts, and run \`npm run build\` in each.`);
  return process.exit(2);
});
for (let round = 0; round < ROUNDS; round++)
  for (const { url, costs } of builds) {
    const args = ['--input-type=module', '--eval', program, url];
    costs.push(JSON.parse(execFileSync(process.execPath, args, { env: {}, encoding: 'utf8' })) as Cost);
  }

const rounded = (values: readonly number[], digits: number): number => Number(median(values).toFixed(digits));
const ratioTo = (costs: readonly Cost[], field: keyof Cost): number =>
  rounded(
    builds[0]!.costs.map((own, round) => own[field] / costs[round]![field]),
    2,
  );
console.log(`Importing @engram/cluster in a new process, the median of ${ROUNDS} alternating rounds.`);
console.table(
  builds.map(({ checkout, costs }) => ({
    checkout,
    'CPU, ms': rounded(
      costs.map(({ cpuMs }) => cpuMs),
      0,
    ),
    'resident, MB': rounded(
      costs.map(({ residentMb }) => residentMb),
      1,
    ),
    'our CPU ÷ this': ratioTo(costs, 'cpuMs'),
    'our RAM ÷ this': ratioTo(costs, 'residentMb'),
  })),
);

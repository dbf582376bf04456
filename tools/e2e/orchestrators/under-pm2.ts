/** Runs the example service under PM2, with the configuration of the recipe. */
import { copyFileSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { request } from 'undici';
import { recipes, type Orchestrator } from './blob-service.js';
import { until, type Programs } from './programs.js';

export async function underPm2(programs: Programs): Promise<Orchestrator> {
  const { home } = programs;
  copyFileSync(join(recipes, 'ecosystem.config.cjs'), join(home, 'ecosystem.config.cjs'));
  mkdirSync(join(home, '.pm2'));
  // Without this file, the first command asks PM2's makers for the latest version.
  writeFileSync(join(home, '.pm2/touch'), '');
  symlinkSync(dirname(programs.logOf('timeline')), join(home, '.pm2/logs'));
  await programs.run('env', 'PM2_DISABLE_VERSION_CHECK=true', 'pm2', 'start', 'ecosystem.config.cjs');
  await until('ready workers', areReady);
  let reloads = 0;
  return {
    hosts: () => ['127.0.0.1'],
    async take() {
      // Every second reload takes PM2's default of two workers at a time.
      await programs.run('pm2', 'reload', 'blobs', ...(reloads % 2 === 0 ? ['--parallel', '1'] : []));
      await until('ready workers', areReady);
      reloads++;
      const workers = JSON.parse(await programs.run('pm2', 'jlist')) as { pm2_env: { restart_time: number } }[];
      const restarts = workers.map(({ pm2_env }) => pm2_env.restart_time);
      if (restarts.some((count) => count !== reloads))
        throw new Error(`after ${reloads} reloads, the workers have restarted ${restarts.join(', ')} times`);
    },
  };
}

/** New connections go to the workers in turn. */
async function areReady(): Promise<boolean> {
  for (let asked = 0; asked < 9; asked++) {
    const answer = await request('http://127.0.0.1:8080/ready', { reset: true }).then(
      ({ body }) => body.text(),
      String,
    );
    if (answer !== 'ready') return false;
  }
  return true;
}

import { onTestFinished } from 'vitest';
import { startBogusDnsServer } from './dns-servers.js';

/**
 * Answers for a Service with these ports, whose only address is this machine's, and returns the server's address.
 * The SRV records of a headless Service name a pod, and those of any other the Service itself.
 */
export async function startServiceDns(name: string, ports: Record<string, number>, isHeadless = true): Promise<string> {
  const labels = (isHeadless ? `pod.${name}` : name).split('.');
  const target = [...labels.flatMap((label) => [label.length, ...Buffer.from(label)]), 0];
  const record = (type: number, data: readonly number[]) => [
    0xc0,
    12,
    0,
    type,
    0,
    1,
    0,
    0,
    0,
    5,
    0,
    data.length,
    ...data,
  ];
  const server = await startBogusDnsServer((question) => {
    const label = question.toString('latin1', 13, 13 + question[12]!).toLowerCase();
    const declared = Object.entries(ports).filter(([port]) => !label.startsWith('_') || label === `_${port}`);
    const services = declared.map(([, port]) => record(33, [0, 0, 0, 0, port >> 8, port & 255, ...target]));
    const nameEnd = question.indexOf(0, 12);
    const records = { 1: [record(1, [127, 0, 0, 1])], 33: services }[question.readUInt16BE(nameEnd + 1)] ?? [];
    const head = Buffer.from(question.subarray(0, nameEnd + 5));
    head.set([0x85, 0x80, 0, 1, 0, records.length, 0, 0, 0, 0], 2);
    return Buffer.from([...head, ...records.flat()]);
  });
  onTestFinished(() => server.stop());
  return server.address;
}

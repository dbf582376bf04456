import { LongWork } from '@engram/kernel/internal/node';
import type { Wire } from '@engram/contract/wire';

/** Serializes an answer with many memories, and serves other requests in between. */
export async function jsonInTurns<Rest extends object>({
  memories,
  ...rest
}: Rest & Pick<Wire<'RecallAnswer'>, 'memories'>): Promise<Buffer> {
  const work = new LongWork();
  const parts = [Buffer.from('{"memories":[')];
  for (const [index, memory] of memories.entries()) {
    parts.push(Buffer.from(`${index === 0 ? '' : ','}${JSON.stringify(memory)}`));
    await work.step();
  }
  return Buffer.concat([...parts, Buffer.from(`],${JSON.stringify(rest).slice(1)}`)]);
}

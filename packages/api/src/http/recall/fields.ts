import { coverageOf, type RecallAnswer } from '@engram/engine/internal/node';
import type { Cue } from '@engram/memory';
import { filterOf, memoryFields } from '../memories/fields.js';
import type { Wire } from '@engram/contract/wire';

export function cueOf(cue: Wire<'Cue'>): Cue {
  const { text, embedding, tags, superseded } = cue;
  return {
    ...(text === undefined ? {} : { text }),
    ...(embedding === undefined ? {} : { embedding: new Float32Array(embedding) }),
    ...(tags === undefined ? {} : { tags }),
    ...(superseded === undefined ? {} : { superseded }),
    ...filterOf(cue),
  };
}

const roundedMs = (ms: number): number => Math.round(ms * 1_000) / 1_000;

export function recallFields(answer: RecallAnswer, include: 'embedding' | undefined): Wire<'RecallAnswer'> {
  const { memories, confidence, partial, missing, penalty, tookMs, patterns, asked, rerankSkipped } = answer;
  return {
    memories: memories.map(({ memory, score, confidence, parts, context, matched }) => {
      // Spreading the fields into another object would add a twentieth to the time of a recall.
      const fields = memoryFields(memory, include) as Wire<'RecallAnswer'>['memories'][number];
      fields.confidence = confidence;
      fields.stated_confidence = memory.confidence;
      fields.score = score;
      if (parts !== undefined) fields.parts = { ...parts };
      if (context) fields.context = true;
      if (matched !== undefined) fields.matched = { words: [...matched.words], tags: [...matched.tags] };
      return fields;
    }),
    confidence,
    partial,
    missing: missing.map(({ partition, space, node, reason }) => ({
      partition,
      ...(space === undefined ? {} : { space }),
      ...(node === undefined ? {} : { node }),
      reason,
    })),
    penalty,
    coverage: coverageOf(penalty),
    took_ms: roundedMs(tookMs),
    ...(rerankSkipped !== undefined && { rerank_skipped: rerankSkipped }),
    ...(asked && {
      asked: asked.map(({ node, partitions, afterMs, tookMs }) => ({
        node,
        partitions,
        after_ms: roundedMs(afterMs),
        ...(tookMs === undefined ? {} : { took_ms: roundedMs(tookMs) }),
      })),
    }),
    ...(patterns && {
      patterns: patterns.map(({ space, sources, memories: others, ageMs = 0, ...pattern }) => ({
        ...pattern,
        age_ms: ageMs,
        memory_space: space,
        sources: [...sources],
        memories: others.map((memory) => memoryFields(memory, include)),
      })),
    }),
  };
}

<!-- Draws a Mermaid diagram. Mermaid is large, so only pages with a diagram load it. Until then they show the source. -->
<script lang="ts">
import type { Mermaid } from 'mermaid';
import { withBase } from 'vitepress';

let loading: Promise<Mermaid> | undefined;
let diagramCount = 0;

function loadMermaid(): Promise<Mermaid> {
  loading ??= new Promise((resolve, reject) => {
    const script = document.createElement('script');
    script.src = withBase('/mermaid.js');
    script.onload = () => resolve(Reflect.get(window, 'mermaid'));
    script.onerror = reject;
    document.head.append(script);
  });
  return loading;
}
</script>

<script setup lang="ts">
import { useData } from 'vitepress';
import { onMounted, ref, watch } from 'vue';

const props = defineProps<{ source: string }>();
const { isDark } = useData();
const svg = ref<string>();

async function draw(): Promise<void> {
  const mermaid = await loadMermaid();
  mermaid.initialize({ startOnLoad: false, theme: isDark.value ? 'dark' : 'neutral', flowchart: { minNodeWidth: 0 } });
  diagramCount += 1;
  const drawing = await mermaid.render(`diagram-${diagramCount}`, props.source);
  svg.value = drawing.svg;
}

onMounted(draw);
watch(isDark, draw);
</script>

<template>
  <div v-if="svg" class="diagram" v-html="svg" />
  <pre v-else class="diagram">{{ source }}</pre>
</template>

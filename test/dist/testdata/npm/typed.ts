// The test compiles this file as an ES module and as CommonJS.
import { type Broker, BrokerError, start } from "tidemark-kafka";

export async function address(): Promise<string> {
  await using broker: Broker = await start({ config: { "num.partitions": 3, "delete.topic.enable": false } });
  // @ts-expect-error a port is a number
  await start({ port: "1" }).catch((error) => error instanceof BrokerError);
  return broker.bootstrapServers;
}

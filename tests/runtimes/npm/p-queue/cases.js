import PQueue from "p-queue";

export async function readme(message) {
  const queue = new PQueue({ concurrency: 1, autoStart: false });
  const shipped = [];
  for (const [service, priority] of Object.entries({ economy: 0, express: 2, standard: 1 })) {
    const ship = async () => {
      const response = await fetch(message.effects, { method: "POST", body: service });
      shipped.push([service, await response.text()]);
    };
    queue.add(ship, { priority });
  }
  await queue.start().onIdle();
  return shipped;
}

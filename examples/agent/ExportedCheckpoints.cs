// Exports the checkpoints of Eventuous 0.15 as the gauge `read_model_position`. See docs/tasks/monitor-read-models.md.
//
// Add the packages OpenTelemetry.Extensions.Hosting and OpenTelemetry.Exporter.Prometheus.AspNetCore. The second one
// needs `dotnet add package --prerelease`.
//
// Remove any `UseCheckpointStore` call from the subscription, because it overrides this wrapper. Then register the
// wrapper, and serve the gauge with OpenTelemetry's Prometheus exporter:
//
//   using Eventuous.Projections.MongoDB;
//   using OpenTelemetry.Metrics;
//
//   builder.Services.AddSingleton<MongoCheckpointStore>();
//   builder.Services.AddCheckpointStore(services =>
//       new ExportedCheckpoints(services.GetRequiredService<MongoCheckpointStore>()));
//   builder.Services.AddOpenTelemetry().WithMetrics(metrics => metrics.AddMeter("ReadModels").AddPrometheusExporter());
//   var app = builder.Build();
//   app.UseOpenTelemetryPrometheusScrapingEndpoint();

using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Eventuous.Subscriptions.Checkpoints;

public class ExportedCheckpoints : ICheckpointStore {
    static readonly Meter Meter = new("ReadModels");
    readonly ConcurrentDictionary<string, long> positions = new();
    readonly ICheckpointStore store;

    public ExportedCheckpoints(ICheckpointStore store) {
        this.store = store;
        Meter.CreateObservableGauge("read_model_position", () => positions.Select(entry =>
            new Measurement<long>(entry.Value, new KeyValuePair<string, object?>("consumer", entry.Key))));
    }

    public async ValueTask<Checkpoint> GetLastCheckpoint(string id, CancellationToken token) =>
        Export(await store.GetLastCheckpoint(id, token));

    public async ValueTask<Checkpoint> StoreCheckpoint(Checkpoint checkpoint, bool force, CancellationToken token) =>
        Export(await store.StoreCheckpoint(checkpoint, force, token));

    Checkpoint Export(Checkpoint checkpoint) {
        positions[checkpoint.Id] = (long?)checkpoint.Position ?? -1; // -1: no event has been handled yet.
        return checkpoint;
    }
}

//! Generates the client side of the gRPC services, on the messages of `tenet-proto`.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = "../../core/proto/proto";
    println!("cargo:rerun-if-changed={folder}");
    let files = [
        "rpc.proto",
        "v3lock.proto",
        "v3election.proto",
        "tenet.proto",
    ];
    let descriptors = protox::compile(files, [folder])?;
    tonic_prost_build::configure()
        .build_server(false)
        .build_transport(false)
        .extern_path(".etcdserverpb", "::tenet_proto::etcdserverpb")
        .extern_path(".mvccpb", "::tenet_proto::mvccpb")
        .extern_path(".authpb", "::tenet_proto::authpb")
        .extern_path(".v3lockpb", "::tenet_proto::v3lockpb")
        .extern_path(".v3electionpb", "::tenet_proto::v3electionpb")
        .extern_path(".tenetpb", "::tenet_proto::tenetpb")
        .compile_fds(descriptors)?;
    Ok(())
}

//! What is printed after a run: what to copy where, and what to do next.

use crate::authority::Validity;
use crate::cluster::{Cluster, Member};
use crate::folder::CLUSTER_FILE;
use crate::options::{Action, DEFAULT_DIR, Options, Step};
use crate::texts::{ADMIN_FOLDER, CONFIG_FILE, shell_word, user_folder};

pub(crate) fn after(options: &Options, cluster: &Cluster, validity: Option<Validity>) -> String {
    let told = Instructions { options, cluster };
    let ends = validity.map_or_default(|validity| told.ends(validity));
    let next = |step: &str| told.command(&format!("--renew-authority {step}"));
    match &options.action {
        Action::Create { .. } => format!("{}{ends}", told.created()),
        Action::Add(member) => format!("{}\n{ends}", told.start(std::slice::from_ref(member))),
        Action::Renew => format!("Renewed all certificates.\n{}\n{ends}", told.copy_again()),
        Action::AddUser(user) => format!(
            "Copy {} to the user, who loads its file env with \".\".\n\
             As the administrator, create the user and grant it a role:\n  \
             tenet ctl user add {user} --no-password\n  \
             tenet ctl user grant-role {user} ROLE\n\n{ends}",
            told.path(&user_folder(user))
        ),
        Action::Remove(name) => format!(
            "{name} gets no more certificates; its folder was left as it is.\n\
             If it is still in the cluster, remove it with `tenet ctl member remove`.\n\
             Its certificate stays valid until it ends, or until you renew the authority.\n"
        ),
        Action::RemoveUser(name) => format!(
            "{name} gets no more certificates; its folder was left as it is.\n\
             To end its access, run: tenet ctl user delete {name}\n"
        ),
        Action::RenewAuthority(Step::Add) => format!(
            "Step 1 of 3: the new authority is trusted beside the old one.\n{}\n\
             When all have their files, run: {}\n",
            told.copy_again(),
            next("use")
        ),
        Action::RenewAuthority(Step::Use) => format!(
            "Step 2 of 3: all certificates are from the new authority.\n{}\n\
             When all have their files, run: {}\n",
            told.copy_again(),
            next("drop")
        ),
        Action::RenewAuthority(Step::Drop) => format!(
            "Step 3 of 3: only the newest authority is trusted.\n{}",
            told.copy_again()
        ),
    }
}

struct Instructions<'a> {
    options: &'a Options,
    cluster: &'a Cluster,
}

impl Instructions<'_> {
    fn created(&self) -> String {
        let count = self.cluster.members.len();
        let even = match count % 2 {
            0 => format!(
                "Note: {count} members survive no more failures than {}.\n",
                count - 1
            ),
            _ => String::new(),
        };
        format!(
            "{}\nThen, to act as the administrator (copy {} to wherever you work):\n  \
             . {}\n  tenet ctl endpoint status\n\n\
             Keep {} secret, and copy it to no member: it signs new certificates.\n{even}",
            self.start(&self.cluster.members),
            self.path(ADMIN_FOLDER),
            self.path(&format!("{ADMIN_FOLDER}/env")),
            self.path(CLUSTER_FILE),
        )
    }

    fn start(&self, members: &[Member]) -> String {
        let local = |member: &Member| {
            let config = self.path(&format!("{}/{CONFIG_FILE}", member.name));
            format!("  tenet --config-file {config}\n")
        };
        let remote = |Member { name, address, .. }: &Member| {
            let (folder, host) = (self.path(name), address.host());
            format!(
                "  copy {folder} to {host}, and run there: tenet --config-file {name}/{CONFIG_FILE}\n"
            )
        };
        match members.iter().all(|member| member.address.is_loopback()) {
            true => format!(
                "Start on this machine:\n{}",
                String::from_iter(members.iter().map(local))
            ),
            false => format!(
                "Copy and start:\n{}",
                String::from_iter(members.iter().map(remote))
            ),
        }
    }

    fn copy_again(&self) -> String {
        let members = self
            .cluster
            .members
            .iter()
            .map(|Member { name, address, .. }| {
                let folder = self.path(&format!("{name}/tls"));
                format!("  {folder} to {name} on {}\n", address.host())
            });
        let users = self.cluster.users.iter();
        let users =
            users.map(|user| format!("  {} to the user {user}\n", self.path(&user_folder(user))));
        format!(
            "Copy these folders over their earlier copies. No member needs a restart.\n{}",
            String::from_iter(members.chain(users))
        )
    }

    fn ends(&self, validity: Validity) -> String {
        let (with, remedy) = match validity.is_shortened {
            true => (", with their authority", "--renew-authority add"),
            false => ("", "--renew"),
        };
        let (date, command) = (validity.end.date(), self.command(remedy));
        format!("The certificates end on {date}{with}. Before then, run: {command}\n")
    }

    fn command(&self, flags: &str) -> String {
        match self.options.dir.to_string_lossy() {
            dir if dir == DEFAULT_DIR => format!("tenet init {flags}"),
            dir => format!("tenet init --dir {} {flags}", shell_word(&dir)),
        }
    }

    fn path(&self, name: &str) -> String {
        shell_word(&self.options.dir.join(name).to_string_lossy())
    }
}
